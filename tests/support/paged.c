/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/paged.h"

#include <stdarg.h>

static struct slice get(void *context, const struct coll_ref *ref)
{
	struct paged *p = context;
	if (paged_index(ref->number) >= p->page_limit || p->pages[paged_index(ref->number)].bytes.size == 0)
		return slice_str("gone");
	struct paged_page *page = &p->pages[paged_index(ref->number)];
	p->reads++;
	if (!p->cold)
		return buf_slice(&page->bytes);
	if (page->asked != p->run) {
		buf_append_le64(&p->asked, ref->number);
		if (page->asked >= p->kept_since)
			page->lent = memcpy(xmalloc(page->bytes.size), page->bytes.data, page->bytes.size);
		page->asked = p->run;
	}
	return slice_of(page->lent, page->lent ? page->bytes.size : 0);
}

static void end_run(struct paged *p, enum coll_status status, bool resumes)
{
	for (size_t at = 0; at < p->asked.size; at += sizeof(uint64_t)) {
		struct paged_page *page = &p->pages[load_le64(p->asked.data + at)];
		if (page->lent)
			explicit_bzero(page->lent, page->bytes.size);
		free(TAKE_PTR(page->lent));
	}
	p->held_max = MAX(p->held_max, p->asked.size / sizeof(uint64_t));
	buf_clear(&p->asked);
	p->kept_since = status == COLL_DONE ? p->run + 1 : resumes ? p->run : p->kept_since;
	p->run++;
}

void paged_init(struct paged *p, uint32_t page_size)
{
	*p = (struct paged){.page_size = page_size,
			    .budget = COLL_FLUSH_BUDGET,
			    .size_max = 16u << 20,
			    .source = {get, p},
			    .run = 1,
			    .kept_since = 1};
}

static void sweep(struct paged *p)
{
	while (p->page_limit > 0)
		buf_release(&p->pages[--p->page_limit].bytes);
	free(TAKE_PTR(p->pages));
	p->page_count = 0;
}

void paged_release(struct paged *p)
{
	sweep(p);
	coll_draft_release(&p->draft);
	buf_release(&p->value);
	buf_release(&p->reply);
	buf_release(&p->asked);
}

struct slice paged_value(struct paged *p)
{
	if (p->draft.view) {
		buf_clear(&p->value);
		coll_draft_encode(&p->draft, &p->value);
		KV_ASSERT(p->value.size <= coll_draft_size(&p->draft));
		coll_draft_release(&p->draft);
	}
	return buf_slice(&p->value);
}

static void move_buf(struct buf *to, struct buf *from)
{
	buf_release(to);
	*to = *from;
	*from = BUF_INIT;
}

static void take_change(struct paged *p, struct coll_key *key)
{
	move_buf(&p->value, &key->made);
	p->exists = key->made_count > 0;
	p->type = key->made_type;
	if (!p->exists || key->change == COLL_REPLACED)
		sweep(p);
}

static void run_call(struct paged *p, struct coll_call *call)
{
	uint32_t count = coll_key_count(call->command, call->argc, call->argv), used = 0;
	bool flattens = call->command == &coll_flatten, drafts = p->drafts && !flattens;
	call->keys = xcalloc(count + 1, sizeof *call->keys);
	for (uint32_t i = 0; i < count; i++) {
		uint32_t index = (uint32_t)(call->argv[coll_key_position(call->command, i)].data[0] - 'a');
		struct paged *key = &p[index];
		used = MAX(used, index + 1);
		call->keys[i] = (struct coll_key){.exists = key->exists,
						  .type = key->type,
						  .value = drafts ? buf_slice(&key->value) : paged_value(key),
						  .pages = &key->source,
						  .draft = drafts ? &key->draft : NULL};
	}
	for (enum coll_status status = COLL_PAUSED; status != COLL_DONE; p->runs++) {
		status = coll_run(call);
		KV_ASSERT(status == COLL_DONE || call->effort > 0 ||
			  (status == COLL_MISSING && call->out->size == 0));
		for (uint32_t i = 0; i < used; i++)
			end_run(&p[i], status, call->effort > 0);
	}
	for (struct coll_key *key = call->keys; key != call->keys + count; key++) {
		if (key->change != COLL_UNCHANGED && flattens)
			move_buf(&p->reply, &key->made);
		else if (key->change != COLL_UNCHANGED)
			take_change(key->pages->context, key);
		buf_release(&key->made);
	}
	free(call->keys);
}

const char *paged_run(struct paged *p, const char *format, ...)
{
	CLEANUP(free_ptr) char *line = NULL;
	CLEANUP(buf_release) struct buf words = BUF_INIT;
	va_list args;
	va_start(args, format);
	int size = vasprintf(&line, format, args);
	va_end(args);
	KV_ASSERT(size > 0);
	struct coll_call call = {.seed = p->seed++,
				 .now_ms = p->now_ms,
				 .size_max = p->size_max,
				 .effort = p->effort,
				 .out = &p->reply};
	for (const char *at = line, *end = line + size; at < end; call.argc++) {
		const char *space = memchr(at, ' ', (size_t)(end - at));
		struct slice word = slice_of(at, (size_t)((space ? space : end) - at));
		buf_append(&words, &word, sizeof word);
		at += word.size + 1;
	}
	call.argv = (const void *)words.data;
	KV_ASSERT(call.argv);
	call.command =
		slice_equal(call.argv[0], slice_str("flatten")) ? &coll_flatten : coll_command_find(call.argv[0]);
	KV_ASSERT(call.command);
	buf_clear(&p->reply);
	run_call(p, &call);
	return buf_cstr(&p->reply);
}

enum coll_status paged_plan(struct paged *p, struct coll_flush *flush)
{
	coll_flush_release(flush);
	p->stamps += 2;
	*flush = (struct coll_flush){.type = p->type,
				     .value = paged_value(p),
				     .pages = &p->source,
				     .page_size = p->page_size,
				     .budget = p->budget,
				     .effort = p->effort,
				     .place_bits = p->place_bits,
				     .stamp = p->stamps,
				     .tree = p->stamps + 1};
	enum coll_status status;
	do {
		status = coll_flush_plan(flush);
		p->runs += status == COLL_PAUSED;
		end_run(p, status, /* resumes= */ false);
	} while (status == COLL_MISSING || status == COLL_PAUSED);
	return status;
}

bool paged_commit(struct paged *p, const struct coll_flush *flush)
{
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	if (!coll_flush_apply(buf_slice(&flush->step), p->type, paged_value(p), &value))
		return false;
	move_buf(&p->value, &value);
	p->writes_max = MAX(p->writes_max, flush->write_count);
	for (uint32_t i = 0; i < flush->write_count; i++) {
		const struct coll_page_write *write = &flush->writes[i];
		if (paged_index(write->number) >= p->page_limit) {
			p->pages = xrealloc(p->pages, 2 * paged_index(write->number) * sizeof *p->pages);
			while (p->page_limit < 2 * paged_index(write->number))
				p->pages[p->page_limit++] = (struct paged_page){0};
		}
		struct buf *bytes = &p->pages[paged_index(write->number)].bytes;
		KV_ASSERT(coll_page_stamp(buf_slice(bytes)) != flush->stamp);
		KV_ASSERT(bytes->size > 0 || write->bytes.size > 0);
		p->page_count = p->page_count + (write->bytes.size > 0) - (bytes->size > 0);
		buf_release(bytes);
		buf_append_slice(bytes, buf_slice(&write->bytes));
		p->written_size += bytes->size;
		p->page_size_max = MAX(p->page_size_max, bytes->size);
	}
	return true;
}

void paged_settle(struct paged *p)
{
	CLEANUP(coll_flush_release) struct coll_flush flush = {0};
	while (coll_flush_is_due(p->type, paged_value(p), p->page_size)) {
		bool flushed = paged_plan(p, &flush) == COLL_DONE && paged_commit(p, &flush);
		KV_ASSERT(flushed);
	}
}

void paged_check(struct paged *p)
{
	CLEANUP(buf_release) struct buf refs = BUF_INIT;
	struct slice value = paged_value(p);
	struct coll_ref ref;
	bool sound = !coll_is_root(p->type, value) || coll_children(value, 0, &refs);
	for (size_t at = 0; sound && at < refs.size; at += sizeof ref) {
		memcpy(&ref, refs.data + at, sizeof ref);
		KV_ASSERT(paged_index(ref.number) < p->page_limit);
		struct slice page = buf_slice(&p->pages[paged_index(ref.number)].bytes);
		sound = coll_page_stamp(page) == ref.stamp && coll_children(page, 0, &refs);
	}
	KV_ASSERT(sound);
	KV_ASSERT(refs.size / sizeof ref == p->page_count);
}
