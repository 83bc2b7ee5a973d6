/* SPDX-License-Identifier: Apache-2.0 */
/* completion, complete. The scripts know nothing of kvctl's commands: they ask kvctl complete. */
#include "cli/commands.h"
#include "cli/complete.h"
#include "cli/ctl/output.h"

static const char bash[] = {
#embed "completion/kvctl.bash" suffix(, 0)
};

static const char zsh[] = {
#embed "completion/kvctl.zsh" suffix(, 0)
};

static const char fish[] = {
#embed "completion/kvctl.fish" suffix(, 0)
};

int cmd_completion(struct ctl *ctl)
{
	static const struct {
		const char *shell, *script;
	} scripts[] = {{"bash", bash}, {"zsh", zsh}, {"fish", fish}};
	for (size_t i = 0; i < ARRAY_SIZE(scripts); i++) {
		if (strcmp(ctl->operands[0], scripts[i].shell) == 0) {
			output_bytes(slice_str(scripts[i].script));
			return 0;
		}
	}
	return ctl_usage(ctl, "unsupported shell \"%s\"; expected bash, zsh or fish", ctl->operands[0]);
}

int cmd_complete(struct ctl *ctl)
{
	struct args base;
	char *nothing[] = {(char *)"", NULL};
	bool none = ctl->operand_count == 0;
	args_init(&base);
	CLEANUP(completions_release) struct completions found;
	complete_words(&found, &base, NULL, none ? 1 : ctl->operand_count, none ? nothing : ctl->operands);
	for (size_t i = 0; i < found.count; i++) {
		output_bytes(slice_str(found.list[i].text));
		if (*found.list[i].help)
			printf("\t%s", found.list[i].help);
		putchar('\n');
	}
	if (found.files)
		puts(COMPLETE_FILES);
	return 0;
}
