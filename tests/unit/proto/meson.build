# SPDX-License-Identifier: Apache-2.0
kv_tests += {'name': 'codec', 'suite': 'unit', 'sources': files('test_codec.c', '../../support/msg_diff.c', '../../support/msg_diff_change.c', '../../support/msg_examples.c', '../../support/msg_gen.c', '../../support/msg_gen_change.c'), 'deps': [proto_dep, cmocka_dep]}
kv_tests += {'name': 'codec_wire', 'suite': 'unit', 'sources': [files('test_codec_wire.c', '../../support/msg_diff.c', '../../support/msg_diff_change.c', '../../support/msg_gen.c', '../../support/msg_gen_change.c'), proto_gen_headers], 'deps': [proto_dep, cmocka_dep]}
kv_tests += {'name': 'frame', 'suite': 'unit', 'sources': files('test_frame.c'), 'deps': [proto_dep, cmocka_dep]}
kv_tests += {'name': 'keyhash', 'suite': 'unit', 'sources': files('test_keyhash.c'), 'deps': [proto_dep, cmocka_dep]}
kv_tests += {'name': 'msg_check', 'suite': 'unit', 'sources': files('test_msg_check.c', '../../support/msg_diff.c', '../../support/msg_diff_change.c', '../../support/msg_examples.c', '../../support/msg_gen.c', '../../support/msg_gen_change.c'), 'deps': [proto_dep, cmocka_dep]}
kv_tests += {'name': 'opcodes', 'suite': 'unit', 'sources': files('test_opcodes.c'), 'deps': [proto_dep, cmocka_dep]}
kv_tests += {'name': 'protocol_doc', 'suite': 'unit', 'sources': files('test_protocol_doc.c', '../../support/msg_examples.c'), 'deps': [proto_dep, cmocka_dep], 'args': [files('../../../docs/reference/protocol.md', '../../../common/proto/peer.proto')]}
kv_tests += {'name': 'lanes', 'suite': 'unit', 'sources': files('test_lanes.c'), 'deps': [proto_dep, cmocka_dep]}
kv_tests += {'name': 'request_id', 'suite': 'unit', 'sources': files('test_request_id.c'), 'deps': [proto_dep, cmocka_dep]}
kv_tests += {'name': 'retry', 'suite': 'unit', 'sources': files('test_retry.c'), 'deps': [proto_dep, cmocka_dep]}
kv_tests += {'name': 'session', 'suite': 'unit', 'sources': files('test_session_token.c'), 'deps': [proto_dep, cmocka_dep]}
kv_tests += {'name': 'session_memory', 'suite': 'unit', 'sources': files('test_session_memory.c'), 'deps': [proto_dep, cmocka_dep]}
kv_tests += {'name': 'key_range', 'suite': 'unit', 'sources': files('test_key_range.c'), 'deps': [proto_dep, cmocka_dep]}
