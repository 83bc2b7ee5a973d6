/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "replication/model/intent.h"
#include "tests/unit/replication/core_cluster.h"

static enum replica_answer offer(struct cluster *c, uint16_t opcode, uint32_t bucket, struct slice key)
{
	struct msg m = replica_msg(c, opcode, "");
	m.replica.partition = hash_partition(key_hash(key), PARTITIONS);
	m.replica.bucket = bucket;
	m.replica.key = key;
	if (opcode != OP_READ)
		m.replica.record = whole_record((struct version){clock_of(c, 2), 1}, "decided");
	return answer_to(c, &m);
}

static void a_held_replica_stores_all_but_transaction_records_until_the_hold_ends(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	uint8_t bytes[TXN_RECORD_KEY_SIZE];
	struct slice record = txn_record_key((struct request_id){1, 2}, bytes);
	node_core_hold_transactions(c->nodes[0].core, c->mono_us + USEC_PER_SEC);
	assert_int_equal(offer(c, OP_ACCEPT, TXN_BUCKET, record), ANSWER_BUSY);
	assert_int_equal(offer(c, OP_COPY, TXN_BUCKET, record), ANSWER_BUSY);
	assert_int_equal(offer(c, OP_PUSH, TXN_BUCKET, record), ANSWER_BUSY);
	assert_int_equal(offer(c, OP_READ, TXN_BUCKET, record), ANSWER_RECORD);
	assert_int_equal(offer(c, OP_ACCEPT, TXN_BUCKET, slice_str("other")), ANSWER_ACK);
	assert_int_equal(offer(c, OP_ACCEPT, 0, record), ANSWER_ACK);
	pass(c, USEC_PER_SEC);
	assert_int_equal(offer(c, OP_ACCEPT, TXN_BUCKET, record), ANSWER_ACK);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_held_replica_stores_all_but_transaction_records_until_the_hold_ends),
	};
	return test_run("held", tests);
}
