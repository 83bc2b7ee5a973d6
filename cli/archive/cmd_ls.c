/* SPDX-License-Identifier: Apache-2.0 */
/* archive ls: the runs of marks and the gaps between them, which the names of the marks tell. */
#include "cli/archive/archive_ctl.h"
#include "cli/archive/commands.h"
#include "cli/ctl/output.h"
#include "cli/text/json.h"
#include "cli/text/timestamp.h"

/** Why there is a gap between two marks that follow each other in the listing. NULL: there is none. */
static const char *gap_between(const struct mark_id *earlier, const struct mark_id *later)
{
	if (later->number != earlier->number + 1)
		return "marks are missing";
	if (later->gap == MARK_GAP_RESYNC)
		return "changes were lost";
	return later->gap == MARK_GAP_PAUSED ? "no marks were taken" : NULL;
}

/** GAP is its reason, or NULL for the marks FROM to TO. */
static void add_span(struct output *out, const struct mark_id *from, const struct mark_id *to, const char *gap)
{
	json_t *row = json_object();
	json_set_text(row, "state", gap ? "gap" : "restorable");
	json_set_text(row, "from", timestamp_of(from->time_ms).text);
	json_set_text(row, "to", timestamp_of(to->time_ms).text);
	json_set_number(row, "marks", gap ? 0 : to->number - from->number + 1);
	if (gap)
		json_set_text(row, "reason", gap);
	output_add(out, row);
}

int cmd_archive_ls(struct ctl *ctl)
{
	static const struct output_column columns[] = {{"STATE", "state", COLUMN_RAW},
						       {"FROM", "from", COLUMN_RAW},
						       {"TO", "to", COLUMN_RAW},
						       {"MARKS", "marks", COLUMN_RIGHT | COLUMN_RAW},
						       {"REASON", "reason", 0}};
	CLEANUP(archive_release) struct archive archive = {0};
	CLEANUP(mark_list_release) struct mark_list marks = {0};
	struct output out;
	int code = archive_ctl_open(&archive, ctl, ctl->operands[0], &marks);
	if (code != 0)
		return code;
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	const struct mark_id *from = marks.ids, *newest = marks.ids + marks.count - 1;
	for (const struct mark_id *mark = from; mark != newest; mark++) {
		const char *gap = gap_between(mark, mark + 1);
		if (!gap)
			continue;
		add_span(&out, from, mark, NULL);
		add_span(&out, mark, mark + 1, gap);
		from = mark + 1;
	}
	add_span(&out, from, newest, NULL);
	output_end(&out);
	return 0;
}
