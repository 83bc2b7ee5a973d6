/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ctl/args.h"

#include <ctype.h>
#include <getopt.h>

#include "cli/text/text.h"

#define UNWRAP(...) __VA_ARGS__
#define SET_PART(id, type, places, ...)                                                                            \
	case FLAG_##id:                                                                                            \
		return flag_read_##type(info, text, UNWRAP places);
#define SET_FIELD(id, type, field, ...) SET_PART(id, type, (&args->field))

/** Sets one flag from TEXT (NULL for a flag without value). NULL, or what is allowed. */
static const char *set_flag(struct args *args, enum flag flag, const char *text)
{
	if (flag == FLAG_NEW_PASSWORD_FILE && args->new_password_file)
		return "the new password is given twice; put your own --password-file directly after --user";

	const struct flag_info *info = flag_info(flag);
	switch (flag) {
		FLAG_TABLE(SET_FIELD, SET_PART)
	case FLAG_COUNT:
		break;
	}
	KV_UNREACHABLE("no such flag");
}

void args_init(struct args *args)
{
	*args = (struct args){.policy = KV_BUCKET_POLICY_INIT};
	for (enum flag flag = 0; flag < FLAG_COUNT; flag++) {
		const char *initial = flag_info(flag)->initial;
		if (initial && set_flag(args, flag, initial))
			KV_UNREACHABLE("a flag's type refuses its initial value");
	}
}

bool args_accepts(const enum flag *allowed, enum flag flag)
{
	return flag == FLAG_HELP || flags_have(allowed, flag);
}

/** getopt's tables for the list ALLOWED. Values above 255 stand for long options. */
struct tables {
	struct option longs[FLAG_COUNT + 1];
	char shorts[3 * FLAG_COUNT + 3];
};

enum { LONG_BASE = 256 };

static bool is_spelled_out(const char *name, int argc, char *const *argv)
{
	size_t size = strlen(name);
	for (int i = 1; i < argc; i++) {
		const char *word = argv[i];
		if (strncmp(word, "--", 2) == 0 && strcspn(word + 2, "=") == size &&
		    memcmp(word + 2, name, size) == 0)
			return true;
	}
	return false;
}

static void build_tables(struct tables *t, const enum flag *allowed, bool leading, int argc, char *const *argv)
{
	size_t longs = 0, shorts = 0;
	*t = (struct tables){0};
	if (leading)
		t->shorts[shorts++] = '+';
	t->shorts[shorts++] = ':';
	for (int flag = 0; flag < FLAG_COUNT; flag++) {
		if (!args_accepts(allowed, (enum flag)flag))
			continue;
		const struct flag_info *info = flag_info((enum flag)flag);
		if (info->in_full && !is_spelled_out(info->name, argc, argv))
			continue;

		int has_value = info->value ? required_argument : no_argument;
		t->longs[longs++] = (struct option){info->name, has_value, NULL, LONG_BASE + flag};
		if (info->letter) {
			t->shorts[shorts++] = info->letter;
			if (has_value == required_argument)
				t->shorts[shorts++] = ':';
		}
	}
}

static enum flag flag_of(int code, const enum flag *allowed)
{
	if (code >= LONG_BASE)
		return (enum flag)(code - LONG_BASE);
	for (int flag = 0; flag < FLAG_COUNT; flag++) {
		if (args_accepts(allowed, (enum flag)flag) && flag_info((enum flag)flag)->letter == code)
			return (enum flag)flag;
	}
	KV_UNREACHABLE("a letter getopt was not given");
}

static void explain_unknown(const char *word, const enum flag *allowed, struct buf *why)
{
	char name[64];
	snprintf(name, sizeof name, "%s", word + strspn(word, "-"));
	name[strcspn(name, "=")] = '\0';
	bool sets_policy = flags_have(allowed, FLAG_RETENTION);
	if (sets_policy && (strcmp(name, flag_info(FLAG_STRONG_WRITES)->name) == 0 ||
			    strcmp(name, flag_info(FLAG_NO_INDEX)->name) == 0)) {
		buf_printf(why, "--%s is fixed when a bucket is created; create another one and copy the keys",
			   name);
		return;
	}
	const char *names[FLAG_COUNT] = {NULL};
	for (int flag = 0; flag < FLAG_COUNT; flag++) {
		if (args_accepts(allowed, (enum flag)flag))
			names[flag] = flag_info((enum flag)flag)->name;
	}
	const char *nearest = text_nearest(name, names, FLAG_COUNT);
	buf_printf(why, "unknown flag --%s", name);
	if (nearest)
		buf_printf(why, "; did you mean --%s?", nearest);
}

/** getopt refused something: optopt is the letter, the code of a long option, or 0 for an unknown one. */
static void explain_mistake(char **argv, int code, const enum flag *allowed, struct buf *why)
{
	if (code == ':' && optopt >= LONG_BASE)
		buf_printf(why, "--%s needs a value (%s)", flag_info(flag_of(optopt, allowed))->name,
			   flag_info(flag_of(optopt, allowed))->help);
	else if (code == ':')
		buf_printf(why, "-%c needs a value (%s)", optopt, flag_info(flag_of(optopt, allowed))->help);
	else if (optopt >= LONG_BASE)
		buf_printf(why, "--%s takes no value", flag_info(flag_of(optopt, allowed))->name);
	else if (optopt != 0)
		buf_printf(why, "unknown flag -%c", optopt);
	else
		explain_unknown(argv[optind - 1], allowed, why);
}

/* getopt takes "-5" and "-inf" for flags. While it works the minus of such words is another byte. */
enum { MINUS = '\1' };

/** Lists the words that it changes in HIDDEN, which ends with NULL. */
static void hide_minus(int argc, char **argv, char **hidden)
{
	for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++) {
		const char *digits = argv[i] + 1;
		if (argv[i][0] == '-' && *digits &&
		    (digits[strspn(digits, "0123456789.")] == '\0' || strcmp(digits, "inf") == 0)) {
			argv[i][0] = MINUS;
			*hidden++ = argv[i];
		}
	}
}

/** Restores WORD if it is among HIDDEN, or with NULL all of them. */
static void show_minus(char **hidden, const char *word)
{
	for (; *hidden; hidden++) {
		if (!word || *hidden == word)
			**hidden = '-';
	}
}

bool args_type(struct args *args, enum flag flag, const char *text, struct buf *why)
{
	const char *mistake = set_flag(args, flag, text);
	if (mistake) {
		buf_printf(why, "--%s %s: %s", flag_info(flag)->name, text ? text : "", mistake);
		return false;
	}

	if (args_typed(args, flag) && text && strcmp(text, args->texts[flag]) != 0)
		args->replaced[flag] = args->texts[flag];
	args->texts[flag] = text;
	args->origins[flag] = args_typed(args, flag) ? ARGS_REPEATED : ARGS_TYPED;
	return true;
}

static int parse_words(struct args *args, int argc, char **argv, char **hidden, const enum flag *allowed,
		       bool leading, struct buf *why)
{
	struct tables t;
	build_tables(&t, allowed, leading, argc, argv);
	opterr = 0;
	optind = 0; /* makes glibc start over, also after a scan that stopped early */
	for (enum flag previous = FLAG_COUNT;;) {
		int code = getopt_long(argc, argv, t.shorts, t.longs, NULL);
		if (code == -1)
			return optind;
		if (code == '?' || code == ':') {
			explain_mistake(argv, code, allowed, why);
			return 0;
		}
		enum flag flag = flag_of(code, allowed);
		/* For a command that sets a password, only the file that directly follows --user is the login's. */
		if (flag == FLAG_PASSWORD_FILE && previous != FLAG_USER &&
		    flags_have(allowed, FLAG_NEW_PASSWORD_FILE))
			flag = FLAG_NEW_PASSWORD_FILE;
		previous = flag;
		if (optarg && *optarg == MINUS)
			show_minus(hidden, optarg);
		bool is_level = flag == FLAG_CONSISTENCY || flag == FLAG_POLICY_LEVEL;
		if (is_level && optarg && strcmp(optarg, "bounded") == 0 && optind < argc &&
		    isdigit((unsigned char)*argv[optind])) {
			snprintf(args->level_words, sizeof args->level_words, "bounded %s", argv[optind++]);
			optarg = args->level_words;
		}
		if (!args_type(args, flag, optarg, why))
			return 0;
	}
}

int args_parse(struct args *args, int argc, char **argv, const enum flag *allowed, bool leading, struct buf *why)
{
	int dashes = 1;
	while (dashes < argc && strcmp(argv[dashes], "--") != 0)
		dashes++;
	args->after_dashes = MAX(argc - dashes - 1, 0);
	CLEANUP(free_ptr) char **hidden = xcalloc((size_t)argc + 1, sizeof *hidden);
	CLEANUP(free_ptr) char **typed = xcalloc((size_t)argc + 1, sizeof *typed);
	memcpy(typed, argv, (size_t)argc * sizeof *typed);
	hide_minus(argc, argv, hidden);
	int first = parse_words(args, argc, argv, hidden, allowed, leading, why);
	show_minus(hidden, /* word= */ NULL);
	args->before_last_flag = 0;
	for (int i = 1, next = first; first > 0 && i < dashes; i++) {
		if (next < argc && typed[i] == argv[next])
			next++;
		else
			args->before_last_flag = next - first;
	}
	return first;
}

const char *args_default(struct args *args, enum flag flag, const char *text)
{
	KV_ASSERT(!args_given(args, flag));
	const char *mistake = set_flag(args, flag, text);
	if (mistake)
		return mistake;
	args->texts[flag] = text;
	args->origins[flag] = ARGS_INHERITED;
	return NULL;
}

bool args_environment(struct args *args, const enum flag *allowed, struct buf *why)
{
	for (int flag = 0; flag < FLAG_COUNT; flag++) {
		if (!flag_info((enum flag)flag)->environment || !flags_have(allowed, (enum flag)flag) ||
		    args_given(args, (enum flag)flag))
			continue;
		CLEANUP(buf_release) struct buf name = BUF_INIT;
		flag_variable((enum flag)flag, &name);
		const char *text = getenv(buf_cstr(&name));
		if (!text || !*text)
			continue;
		const char *mistake = args_default(args, (enum flag)flag, text);
		if (mistake) {
			buf_printf(why, "%s=%s: %s", buf_cstr(&name), text, mistake);
			return false;
		}
		args->origins[flag] = ARGS_VARIABLE;
	}
	return true;
}
