/* SPDX-License-Identifier: Apache-2.0 */
/* archive verify: reads every mark and each object that a mark needs, twice if there are large collections. An archiver may be running meanwhile. */
#include "cli/archive/archive_ctl.h"
#include "cli/archive/commands.h"
#include "cli/archive/tree_check.h"
#include "cli/ctl/output.h"
#include "cli/ctl/progress.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"

enum { PROBLEMS_SHOWN = 20 };

struct verify_check {
	struct ctl *ctl;
	struct archive archive;
	struct progress progress;
	size_t done, total; /* marks */
	json_t *verdicts;   /* by name and hash: true if the object is whole, and for a list all that it names */
	json_t *problems;
	struct buf content;
	bool has_roots; /* in the segments so far */
	struct tree_check trees;
	uint64_t first; /* the oldest mark that is kept, as last read */
	uint64_t mark;  /* the number of the one that is being checked */
	uint64_t marks, restorable, objects, rows, bytes;
	struct error failure; /* that ends the check */
};

static void add_problem(struct verify_check *c, const char *message)
{
	progress_clear(&c->progress);
	if (json_array_size(c->problems) < PROBLEMS_SHOWN)
		ctl_say(c->ctl, "%s", message);
	json_array_append_new(c->problems, json_string(message));
}

/** Learns how far retention has come. A newest mark that cannot be read is reported when its turn comes. */
static void read_first(struct verify_check *c)
{
	CLEANUP(mark_list_release) struct mark_list marks = {0};
	struct archive_mark newest;
	if (archive_list_marks(&c->archive, NULL, &marks, NULL) == KV_OK && marks.count > 0 &&
	    archive_read_mark(&c->archive, marks.ids[marks.count - 1], &newest, NULL) == KV_OK)
		c->first = MAX(c->first, newest.first);
}

static bool goes_on(const struct verify_check *c)
{
	return c->failure.status == KV_OK && !interrupt_pending() && c->mark >= c->first;
}

/** True for KV_OK. An object that vanishes because its mark has expired meanwhile is no problem. */
static bool judge(struct verify_check *c, enum kv_status status, const struct error *why)
{
	if (status == KV_NOT_FOUND)
		read_first(c);
	if (status == KV_OK || !goes_on(c))
		return status == KV_OK;
	if (archive_is_damage(status) || status == KV_REFUSED || status == KV_VERSION)
		add_problem(c, why->message);
	else
		c->failure = *why;
	return false;
}

struct verdict_key {
	char text[OBJSTORE_NAME_ROOM + DIGEST_TEXT_ROOM];
};

static struct verdict_key key_of(const struct object_ref *ref)
{
	struct verdict_key key;
	char hash[DIGEST_TEXT_ROOM];
	digest_format(&ref->digest, hash);
	snprintf(key.text, sizeof key.text, "%s%s", object_id_name(ref->id).text, hash);
	return key;
}

static void count_object(struct verify_check *c, const struct object_ref *ref)
{
	c->objects++;
	c->rows += ref->rows;
	c->bytes += ref->size;
	progress_update(&c->progress, c->objects, c->done, c->total);
}

static bool check_object(struct verify_check *c, const struct object_ref *ref, bool is_catalog)
{
	CLEANUP(json_release) json_t *entries = json_array();
	struct verdict_key key = key_of(ref);
	struct error why;
	const json_t *known = json_object_get(c->verdicts, key.text);
	if (known || !goes_on(c))
		return json_is_true(known);
	enum kv_status status = is_catalog ? archive_read_catalog(&c->archive, ref, entries, entries, &why)
					   : archive_read_segment(&c->archive, ref, &c->content, &why);
	bool whole = judge(c, status, &why);
	c->has_roots = c->has_roots || (whole && !is_catalog && tree_check_applies(buf_slice(&c->content)));
	if (goes_on(c))
		json_set_bool(c->verdicts, key.text, whole);
	count_object(c, ref);
	return whole;
}

/** Follows the lists until one that is known. A list is whole if nothing from it on is damaged. */
static bool check_chain(struct verify_check *c, struct chain chain)
{
	CLEANUP(json_release) json_t *lists = json_array();
	size_t damaged = 0; /* how many of the lists are */
	bool whole = true;
	for (bool more = true; more && goes_on(c);) {
		bool good = true;
		struct error why;
		for (size_t i = 0; i < chain.count; i++)
			good = check_object(c, &chain.segments[i], /* is_catalog= */ false) && good;
		if (!good)
			damaged = json_array_size(lists);
		whole = whole && good;
		if (chain.earlier.id.token == 0)
			break;
		struct verdict_key key = key_of(&chain.earlier);
		const json_t *known = json_object_get(c->verdicts, key.text);
		if (!known) {
			json_array_append_new(lists, json_string(key.text));
			count_object(c, &chain.earlier);
		}
		more = !known && judge(c, archive_read_list(&c->archive, &chain.earlier, &chain, &why), &why);
		if (!more && !json_is_true(known)) {
			damaged = json_array_size(lists);
			whole = false;
		}
	}
	for (size_t i = 0; i < json_array_size(lists) && goes_on(c); i++)
		json_set_bool(c->verdicts, json_string_value(json_array_get(lists, i)), i >= damaged);
	return whole;
}

static bool check_collections(struct verify_check *c, const struct archive_mark *mark)
{
	CLEANUP(json_release) json_t *problems = json_array();
	struct error why;
	bool whole;
	enum kv_status status = tree_check_mark(&c->trees, &c->archive, mark, problems, &whole, &why);
	for (size_t i = 0; i < json_array_size(problems); i++)
		add_problem(c, json_string_value(json_array_get(problems, i)));
	if (status == KV_CORRUPT) /* which is also the status of a segment that has expired meanwhile */
		read_first(c);
	return judge(c, status, &why) && whole;
}

static void check_mark(struct verify_check *c, struct mark_id id)
{
	struct archive_mark mark;
	struct error why;
	c->mark = id.number;
	bool whole = goes_on(c) && judge(c, archive_read_mark(&c->archive, id, &mark, &why), &why);
	if (whole) {
		whole = check_object(c, &mark.catalog, /* is_catalog= */ true);
		whole = check_chain(c, (struct chain){.earlier = mark.generation.base}) && whole;
		whole = check_chain(c, mark.generation.changes) && whole;
	}
	if (whole && c->has_roots && goes_on(c))
		whole = check_collections(c, &mark);
	c->marks += goes_on(c);
	c->restorable += goes_on(c) && whole;
	progress_update(&c->progress, c->objects, ++c->done, c->total);
}

static void check_numbers(struct verify_check *c, const struct mark_list *marks)
{
	uint64_t expected = c->first != 0 ? c->first : marks->ids[0].number;
	for (const struct mark_id *id = marks->ids; id != marks->ids + marks->count; id++) {
		struct error problem;
		if (id->number == expected + 1)
			(void)error_set(&problem, KV_NOT_FOUND, "mark %llu is missing",
					(unsigned long long)expected);
		else
			(void)error_set(&problem, KV_NOT_FOUND, "marks %llu to %llu are missing",
					(unsigned long long)expected, (unsigned long long)id->number - 1);
		if (id->number > expected)
			add_problem(c, problem.message);
		expected = MAX(expected, id->number + 1);
	}
}

/** Readers do without this object, so they would not show that it is damaged. */
static void check_identity(struct verify_check *c)
{
	struct error why;
	struct archive_identity identity;
	c->mark = UINT64_MAX;
	judge(c, archive_read_identity(&c->archive, &identity, &why), &why);
}

static int report(struct verify_check *c)
{
	static const struct output_column columns[] = {
		{"MARKS", "marks", COLUMN_RIGHT},     {"RESTORABLE", "restorable", COLUMN_RIGHT},
		{"OBJECTS", "objects", COLUMN_RIGHT}, {"ROWS", "rows", COLUMN_RIGHT},
		{"BYTES", "bytes", COLUMN_RIGHT},     {"PROBLEMS", "problem_count", COLUMN_RIGHT}};
	size_t problems = json_array_size(c->problems);
	json_t *row = json_object();
	json_set_text(row, "cluster", c->archive.cluster);
	json_set_bool(row, "encrypted", c->archive.keys != NULL);
	json_set_number(row, "marks", c->marks);
	json_set_number(row, "restorable", c->restorable);
	json_set_number(row, "objects", c->objects);
	json_set_number(row, "rows", c->rows);
	json_set_number(row, "bytes", c->bytes);
	json_set_number(row, "problem_count", problems);
	json_set(row, "problems", json_incref(c->problems));
	output_one(c->ctl->args.output, columns, ARRAY_SIZE(columns), row);
	if (problems > PROBLEMS_SHOWN)
		ctl_say(c->ctl, "%zu more problems; -o json lists them all", problems - PROBLEMS_SHOWN);
	return problems == 0 ? 0 : status_exit_code(KV_CHECK_FAILED);
}

int cmd_archive_verify(struct ctl *ctl)
{
	CLEANUP(mark_list_release) struct mark_list marks = {0};
	struct verify_check c = {.ctl = ctl, .verdicts = json_object(), .problems = json_array()};
	int code = archive_ctl_open(&c.archive, ctl, ctl->operands[0], &marks);
	if (code == 0) {
		c.total = marks.count;
		progress_start(&c.progress, "verify", "objects");
		read_first(&c);
		check_identity(&c);
		check_numbers(&c, &marks);
		for (size_t i = 0; i < marks.count; i++)
			check_mark(&c, marks.ids[i]);
		progress_clear(&c.progress);
		code = c.failure.status != KV_OK || interrupt_pending() ? archive_ctl_fail(ctl, &c.failure)
									: report(&c);
	}
	tree_check_release(&c.trees);
	archive_release(&c.archive);
	json_decref(c.verdicts);
	json_decref(c.problems);
	buf_release(&c.content);
	return code;
}
