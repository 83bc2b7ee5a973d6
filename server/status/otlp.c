/* SPDX-License-Identifier: Apache-2.0 */
#include "server/status/otlp.h"

#include "base/jsonw.h"

/* Numbers of the protocol. */
enum { KIND_INTERNAL = 1, KIND_SERVER = 2, KIND_CLIENT = 3 };
enum { STATUS_ERROR = 2 };
enum { FLAG_SAMPLED = 1 };

static void put_decimal(struct jsonw *w, const char *name, uint64_t value)
{
	char text[21];
	snprintf(text, sizeof text, "%llu", (unsigned long long)value);
	jsonw_str(w, name, text);
}

static void put_span_id(struct jsonw *w, const char *name, uint64_t id)
{
	char text[17];
	snprintf(text, sizeof text, "%016llx", (unsigned long long)id);
	jsonw_str(w, name, text);
}

static void attribute_begin(struct jsonw *w, const char *key)
{
	jsonw_object(w, NULL);
	jsonw_str(w, "key", key);
	jsonw_object(w, "value");
}

static void attribute_end(struct jsonw *w)
{
	jsonw_object_end(w);
	jsonw_object_end(w);
}

static void put_text_attribute(struct jsonw *w, const char *key, const char *value)
{
	attribute_begin(w, key);
	jsonw_str(w, "stringValue", value);
	attribute_end(w);
}

static void put_number_attribute(struct jsonw *w, const char *key, uint64_t value)
{
	attribute_begin(w, key);
	put_decimal(w, "intValue", value);
	attribute_end(w);
}

static void put_bool_attribute(struct jsonw *w, const char *key, bool value)
{
	attribute_begin(w, key);
	jsonw_bool(w, "boolValue", value);
	attribute_end(w);
}

static void put_whole_attributes(struct jsonw *w, const struct msg_timeline *t)
{
	put_text_attribute(w, "kvd.opcode", opcode_name(t->opcode));
	put_number_attribute(w, "kvd.partition", t->partition);
	put_number_attribute(w, "kvd.map_epoch", t->epoch);
	if (t->slow)
		put_bool_attribute(w, "kvd.slow", true);
	if (t->spans[0].kind == SPAN_SERVE) {
		put_text_attribute(w, "kvd.answer", answer_name((enum replica_answer)t->spans[0].result));
		return;
	}
	put_text_attribute(w, "kvd.level", level_text(t->level));
	if (t->replies != REPLIES_DEFAULT)
		put_text_attribute(w, "kvd.replies", replies_text(t->replies));
	put_text_attribute(w, "kvd.status", status_name(t->status));
	put_number_attribute(w, "kvd.rounds", t->rounds);
	if (t->in_doubt)
		put_bool_attribute(w, "kvd.in_doubt", true);
	if (t->ballot.hlc != 0) {
		char ballot[34];
		snprintf(ballot, sizeof ballot, "%016llx-%016llx", (unsigned long long)t->ballot.hlc,
			 (unsigned long long)t->ballot.id);
		put_text_attribute(w, "kvd.ballot", ballot);
	}
	if (t->left_out)
		put_number_attribute(w, "kvd.events_left_out", t->left_out);
}

static void put_part_attributes(struct jsonw *w, const struct timeline_span *s)
{
	if (s->peer == NODE_NONE)
		return;
	put_number_attribute(w, "kvd.peer", s->peer);
	if (s->open)
		put_text_attribute(w, "kvd.answer", "unanswered");
	else if (s->kind == SPAN_REPLICA)
		put_text_attribute(w, "kvd.answer", answer_name((enum replica_answer)s->result));
	else
		put_text_attribute(w, "kvd.status", status_name((enum kv_status)s->result));
}

static bool is_answer(enum kv_status status)
{
	return status == KV_OK || status == KV_NOT_FOUND || status == KV_CONDITION_FAILED;
}

/** Says that the span failed, if it did. */
static void put_status(struct jsonw *w, const struct msg_timeline *t, const struct timeline_span *s)
{
	const char *why = NULL;
	if (s == &t->spans[0] && s->kind == SPAN_REQUEST && !is_answer(t->status))
		why = status_name(t->status);
	else if (s->open && s->peer != NODE_NONE)
		why = "no answer";
	if (!why)
		return;
	jsonw_object(w, "status");
	jsonw_u64(w, "code", STATUS_ERROR);
	jsonw_str(w, "message", why);
	jsonw_object_end(w);
}

static unsigned span_side(enum span_kind kind)
{
	if (kind == SPAN_REQUEST || kind == SPAN_SERVE)
		return KIND_SERVER;
	return kind == SPAN_REPLICA || kind == SPAN_FORWARD ? KIND_CLIENT : KIND_INTERNAL;
}

static void put_name(struct jsonw *w, const struct msg_timeline *t, const struct timeline_span *s)
{
	char name[64];
	snprintf(name, sizeof name, "kvd %s", opcode_name(t->opcode));
	jsonw_str(w, "name", s->kind == SPAN_REQUEST || s->kind == SPAN_SERVE ? name : span_name(s->kind));
}

static void put_span(struct jsonw *w, const struct kept_trace *trace, const struct timeline_span *s)
{
	const struct msg_timeline *t = &trace->timeline;
	bool whole = s == &t->spans[0];
	uint64_t parent = whole ? t->context.span : t->spans[s->parent].id;
	uint64_t start_ns = (trace->wall_us + s->start_us) * 1000;
	char trace_id[33];
	snprintf(trace_id, sizeof trace_id, "%016llx%016llx", (unsigned long long)t->context.trace_hi,
		 (unsigned long long)t->context.trace_lo);
	jsonw_object(w, NULL);
	jsonw_str(w, "traceId", trace_id);
	put_span_id(w, "spanId", s->id);
	if (parent)
		put_span_id(w, "parentSpanId", parent);
	jsonw_u64(w, "flags", t->context.sampled ? FLAG_SAMPLED : 0);
	put_name(w, t, s);
	jsonw_u64(w, "kind", span_side(s->kind));
	put_decimal(w, "startTimeUnixNano", start_ns);
	put_decimal(w, "endTimeUnixNano", start_ns + s->took_us * 1000);
	jsonw_array(w, "attributes");
	if (whole)
		put_whole_attributes(w, t);
	else
		put_part_attributes(w, s);
	jsonw_array_end(w);
	put_status(w, t, s);
	jsonw_object_end(w);
}

static void put_resource(struct jsonw *w, const struct otlp_source *source)
{
	jsonw_object(w, "resource");
	jsonw_array(w, "attributes");
	put_text_attribute(w, "service.name", "kvd");
	put_text_attribute(w, "service.version", source->version);
	put_text_attribute(w, "service.instance.id", source->name);
	jsonw_array_end(w);
	jsonw_object_end(w);
}

static void put_scope_spans(struct jsonw *w, const char *version, struct kept_trace *const *traces, size_t count)
{
	jsonw_object(w, NULL);
	jsonw_object(w, "scope");
	jsonw_str(w, "name", "kvd");
	jsonw_str(w, "version", version);
	jsonw_object_end(w);
	jsonw_array(w, "spans");
	for (size_t i = 0; i < count; i++) {
		for (uint32_t k = 0; k < traces[i]->timeline.span_count; k++) {
			if (traces[i]->spans[k].id != 0)
				put_span(w, traces[i], &traces[i]->spans[k]);
		}
	}
	jsonw_array_end(w);
	jsonw_object_end(w);
}

void otlp_encode(const struct otlp_source *source, struct kept_trace *const *traces, size_t count, struct buf *out)
{
	struct jsonw w = JSONW_INIT(out);
	jsonw_object(&w, NULL);
	jsonw_array(&w, "resourceSpans");
	jsonw_object(&w, NULL);
	put_resource(&w, source);
	jsonw_array(&w, "scopeSpans");
	put_scope_spans(&w, source->version, traces, count);
	jsonw_array_end(&w);
	jsonw_object_end(&w);
	jsonw_array_end(&w);
	jsonw_object_end(&w);
}
