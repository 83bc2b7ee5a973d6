/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ctl/policy.h"

#include "cli/text/text.h"

bool policy_writes_are_strong(const struct kv_bucket_policy *policy)
{
	if (policy->level == KV_LEVEL_STRONG)
		return true;
	return policy->strong_writes && (policy->acks != KV_ACKS_ANY || policy->level == KV_LEVEL_DEFAULT);
}

/** True if requests that choose nothing are strong, because BUCKET has chosen nothing either. */
static bool is_unchosen(const struct kv_bucket *bucket)
{
	return bucket->policy->level == KV_LEVEL_DEFAULT && bucket->policy->acks == KV_ACKS_DEFAULT &&
	       kv_bucket_replies(bucket) == KV_REPLIES_DEFAULT;
}

static void describe_reads(const struct kv_bucket *bucket, struct buf *out)
{
	const struct kv_bucket_policy *policy = bucket->policy;
	if (kv_bucket_is_available(bucket)) {
		buf_append_str(out, "reads are current while there is a quorum");
	} else if (policy->level == KV_LEVEL_STRONG || is_unchosen(bucket)) {
		buf_append_str(out, "reads are strong and need a quorum");
	} else if (policy->level == KV_LEVEL_SESSION) {
		buf_append_str(out, "reads see their session's writes");
	} else if (policy->level == KV_LEVEL_BOUNDED) {
		buf_append_str(out, "reads may be stale by up to ");
		text_append_ms(out, policy->staleness_ms);
	} else if (kv_bucket_replies(bucket) == KV_REPLIES_MAJORITY) {
		buf_append_str(out, "reads are eventual and wait for a quorum");
	} else if (kv_bucket_replies(bucket) == KV_REPLIES_LOCAL) {
		buf_append_str(out, "reads are eventual and wait for a majority in their region");
	} else if (kv_bucket_replies(bucket) == KV_REPLIES_ALL) {
		buf_append_str(out, "reads are eventual and wait for all replicas");
	} else {
		buf_append_str(out, "reads are eventual and may be stale");
	}
}

static const char *describe_writes(const struct kv_bucket *bucket)
{
	const struct kv_bucket_policy *policy = bucket->policy;
	if (kv_bucket_is_available(bucket))
		return "writes, also Redis commands that read first, work on the last node";
	if (policy_writes_are_strong(policy) || is_unchosen(bucket))
		return "writes are strong and need a quorum";
	if (policy->acks == KV_ACKS_ANY)
		return "plain writes are eventual and work on the last node";
	if (policy->acks == KV_ACKS_LOCAL)
		return "plain writes are eventual and wait for a majority in their region";
	if (policy->acks == KV_ACKS_EACH)
		return "plain writes are eventual and wait for a majority in every region";
	if (policy->acks == KV_ACKS_ALL)
		return "plain writes are eventual and wait for all replicas";
	return policy->acks == KV_ACKS_MAJORITY ? "plain writes are eventual and wait for a quorum"
						: "plain writes are eventual and wait for one replica";
}

void policy_describe(const struct kv_bucket *bucket, struct buf *out)
{
	describe_reads(bucket, out);
	buf_printf(out, "; %s", describe_writes(bucket));
}
