/* SPDX-License-Identifier: Apache-2.0 */
/* Finds a command in the table by its words, or suggests the one that was probably meant. See commands.h. */
#include "cli/commands.h"
#include "cli/text/text.h"

bool command_has_noun(const char *name, const char *word)
{
	size_t size = strlen(word);
	return strncmp(name, word, size) == 0 && name[size] == ' ';
}

static void list_verbs(const char *noun, struct buf *out)
{
	size_t count;
	const struct command *table = commands_all(&count);
	const char *separator = "";
	for (size_t i = 0; i < count; i++) {
		if (!command_has_noun(table[i].name, noun))
			continue;
		buf_printf(out, "%s%s", separator, table[i].name);
		separator = ", ";
	}
}

/** What people know from elsewhere and look for here, with what there is instead. */
static const struct {
	const char *command, *instead;
} elsewhere[] = {
	{"fault", "nodes have no fault injection; use kvctl dev kill and kvctl dev start to crash and "
		  "restart a local node"},
	{"set", "use kvctl put to store a value"},
	{"delete", "use kvctl del to delete keys"},
	{"rm", "use kvctl del to delete keys"},
	{"ls", "use kvctl scan to list keys, or kvctl node ls to list nodes"},
	{"keys", "use kvctl scan to list keys"},
	{"subscribe", "use kvctl watch to follow the changes of keys"},
	{"lease",
	 "use kvctl put --ttl for a value that expires, or kvctl lock to hold a lease while a program runs"},
	{"member", "use kvctl node ls, node add and node remove"},
	{"endpoint", "use kvctl health to check one node or all, or kvctl status for details"},
	{"ring", "use kvctl partition ls to list the replicas of each partition"},
	{"decommission", "use kvctl node drain to remove a node"},
	{"node decommission", "use kvctl node drain to remove a node"},
	{"node status", "use kvctl status for all nodes, or kvctl health --node for one"},
	{"cluster status", "use kvctl status"},
	{"cluster health", "use kvctl health"},
	{"config list", "use kvctl config get to list all settings"},
	{"version", "use kvctl --version, or kvctl upgrade status for the versions of the nodes"},
};

static bool explain_elsewhere(const char *command, struct buf *why)
{
	for (size_t i = 0; i < ARRAY_SIZE(elsewhere); i++) {
		if (strcmp(command, elsewhere[i].command) == 0) {
			buf_printf(why, "no command \"%s\": %s", command, elsewhere[i].instead);
			return true;
		}
	}
	return false;
}

/** A noun was given, and VERB (NULL: none) is none of its verbs. */
static void explain_verb(const char *noun, const char *verb, struct buf *why)
{
	size_t count;
	const struct command *table = commands_all(&count);
	CLEANUP(free_ptr) const char **verbs = xcalloc(count, sizeof *verbs);
	for (size_t i = 0; i < count; i++) {
		if (command_has_noun(table[i].name, noun))
			verbs[i] = table[i].name + strlen(noun) + 1;
	}
	char both[64];
	snprintf(both, sizeof both, "%s %s", noun, verb ? verb : "");
	if (explain_elsewhere(both, why))
		return;
	const char *nearest = verb ? text_nearest(verb, verbs, count) : NULL;
	if (nearest) {
		buf_printf(why, "unknown command \"%s %s\"; did you mean \"%s %s\"?", noun, verb, noun, nearest);
		return;
	}
	if (verb)
		buf_printf(why, "unknown command \"%s %s\"; choose one of: ", noun, verb);
	else
		buf_printf(why, "\"%s\" needs a subcommand; choose one of: ", noun);
	list_verbs(noun, why);
}

/** False unless WORD is the second word of some commands, like "init". */
static bool explain_missing_noun(const char *word, struct buf *why)
{
	CLEANUP(buf_release) struct buf names = BUF_INIT;
	size_t count;
	const struct command *table = commands_all(&count);
	for (size_t i = 0; i < count; i++) {
		const char *space = strchr(table[i].name, ' ');
		if (space && strcmp(space + 1, word) == 0)
			buf_printf(&names, "%s\"%s\"", names.size > 0 ? " or " : "", table[i].name);
	}

	if (names.size > 0)
		buf_printf(why, "unknown command \"%s\"; did you mean %s?", word, buf_cstr(&names));
	return names.size > 0;
}

static void explain_word(const char *word, struct buf *why)
{
	size_t count;
	const struct command *table = commands_all(&count);
	CLEANUP(free_ptr) const char **words = xcalloc(count + 1, sizeof *words);
	CLEANUP(free_ptr) char (*nouns)[32] = xcalloc(count, sizeof *nouns);
	for (size_t i = 0; i < count; i++) {
		snprintf(nouns[i], sizeof nouns[i], "%s", table[i].name);
		nouns[i][strcspn(nouns[i], " ")] = '\0';
		words[i] = nouns[i];
	}
	words[count] = "help";
	if (explain_elsewhere(word, why) || explain_missing_noun(word, why))
		return;
	const char *nearest = text_nearest(word, words, count + 1);
	buf_printf(why, "unknown command \"%s\"", word);
	if (nearest)
		buf_printf(why, "; did you mean \"%s\"?", nearest);
}

const struct command *commands_find(int argc, char **argv, int *ret_words, struct buf *why)
{
	KV_ASSERT(argc > 0);
	size_t count;
	const struct command *table = commands_all(&count);
	bool noun = false;
	for (size_t i = 0; i < count; i++) {
		const char *name = table[i].name;
		*ret_words = 1;
		if (strcmp(name, argv[0]) == 0)
			return &table[i];
		if (!command_has_noun(name, argv[0]))
			continue;
		noun = true;
		*ret_words = 2;
		if (argc > 1 && strcmp(name + strlen(argv[0]) + 1, argv[1]) == 0)
			return &table[i];
	}
	if (noun)
		explain_verb(argv[0], argc > 1 ? argv[1] : NULL, why);
	else
		explain_word(argv[0], why);
	return NULL;
}
