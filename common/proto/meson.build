# The generated code is its own library, without our warnings; only codec*.c include its headers.
# No implicit include directories: <limits.h> must not find proto/limits.h.
protoc_c = find_program('protoc-c')
proto_gen = []
foreach name : ['map', 'client', 'peer', 'catalog']
  proto_gen += custom_target('proto_' + name,
    input: name + '.proto', output: [name + '.pb-c.c', name + '.pb-c.h'],
    command: [protoc_c, '--proto_path=@CURRENT_SOURCE_DIR@', '--c_out=@OUTDIR@', '@INPUT@'])
endforeach
proto_gen_lib = static_library('proto_gen', proto_gen,
  dependencies: protobuf_c_dep, c_args: ['-w'], override_options: ['warning_level=0', 'werror=false'], pic: true,
  implicit_include_directories: false)

proto_gen_headers = []
foreach target : proto_gen
  proto_gen_headers += target[1]
endforeach
proto_lib = static_library('proto',
  'codec.c', 'codec_admin.c', 'codec_archive.c', 'codec_auth.c', 'codec_backup.c', 'codec_catalog.c', 'codec_change.c', 'codec_client.c', 'codec_copy.c', 'codec_explain.c', 'codec_feed.c', 'codec_glance.c',
  'codec_link.c', 'codec_map.c', 'codec_replica.c', 'codec_timeline.c', 'codec_traces.c', 'codec_txn.c', 'codec_usage.c', 'frame.c', 'msg_check.c', 'msg_txn.c', 'opcode.c', 'timeline.c',
  'codec_channel.c', 'codec_clients.c', 'lanes.c', 'retry.c', 'session_export.c', 'session_memory.c', 'session_order.c', 'untyped.c', proto_gen_headers,
  include_directories: root_inc, dependencies: [base_dep, protobuf_c_dep], link_with: proto_gen_lib, pic: true,
  implicit_include_directories: false)
proto_dep = declare_dependency(link_with: [proto_lib, proto_gen_lib], include_directories: root_inc,
  dependencies: [base_dep, protobuf_c_dep])
