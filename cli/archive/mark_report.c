/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/mark_report.h"

#include "cli/archive/archive_ctl.h"
#include "cli/ctl/output.h"
#include "cli/text/json.h"
#include "cli/text/timestamp.h"

void mark_report(const struct term *t, const struct archive_mark *mark, uint64_t changes, uint64_t bytes)
{
	static const struct output_column columns[] = {{"MARK", "mark", COLUMN_RIGHT},
						       {"TIME", "time", 0},
						       {"CHANGES", "changes", COLUMN_RIGHT},
						       {"BYTES", "bytes", COLUMN_RIGHT}};
	enum output_format format = t->ctl->args.output;
	if (!t->once && format == OUTPUT_TABLE)
		return;

	json_t *row = json_object();
	json_set_number(row, "mark", mark->id.number);
	json_set_text(row, "time", timestamp_of(mark->id.time_ms).text);
	json_set_number(row, "changes", changes);
	json_set_number(row, "bytes", bytes);
	json_set_bool(row, "after_gap", mark->id.gap != MARK_GAP_NONE);
	mark_lacks_describe(&mark->lacks, row);
	output_one(t->once ? format : OUTPUT_JSONL, columns, ARRAY_SIZE(columns), row);
	fflush(stdout);

	if (t->once)
		archive_ctl_warn_if_lacking(
			t->ctl, mark,
			"before a migration, bring every node back, run kvctl repair run --wait, and repeat this");
}
