/* SPDX-License-Identifier: Apache-2.0 */
/* client ls, client kill: the connections of all nodes. */
#include <arpa/inet.h>
#include <kv/admin.h>

#include "cli/cluster/each_node.h"
#include "cli/ctl/output.h"
#include "cli/inspect/commands.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

enum { TABLE_ROWS = 50, EXIT_NOT_FOUND = 3 };

struct client_answer {
	bool asked;
	enum kv_status status;
	struct kv_error error;
	struct kv_connections *list;
	uint64_t killed;
};

struct client_inquiry {
	struct ctl *ctl;
	bool kills;
	struct kv_connection_filter filter;
	struct kv_node *nodes;
	size_t node_count;
	struct client_answer *answers; /* one for each node */
	size_t answered;
};

static void inquiry_release(struct client_inquiry *q)
{
	for (size_t i = 0; q->answers && i < q->node_count; i++)
		kv_connections_free(q->answers[i].list);
	free(q->answers);
	kv_nodes_free(q->nodes);
}

static bool is_address(const char *text)
{
	struct in6_addr unused;
	bool bracketed = text[0] == '[';
	CLEANUP(free_ptr) char *host = xstrdup(text + bracketed);
	host[strcspn(host, bracketed ? "]" : ":")] = '\0';
	return inet_pton(AF_INET6, text, &unused) == 1 ||
	       inet_pton(bracketed ? AF_INET6 : AF_INET, host, &unused) == 1;
}

/** An empty value would match every connection, so it is a mistake. */
static bool take_text(const char *word, const char *prefix, const char **field)
{
	size_t size = strlen(prefix);
	if (*field || strncmp(word, prefix, size) != 0 || word[size] == '\0')
		return false;
	*field = word + size;
	return true;
}

static int read_filter(const struct ctl *ctl, struct kv_connection_filter *f)
{
	f->size = sizeof *f;
	for (int i = 0; i < ctl->operand_count; i++) {
		const char *word = ctl->operands[i];
		bool taken = take_text(word, "name=", &f->name) || take_text(word, "user=", &f->user) ||
			     (is_address(word) && take_text(word, "", &f->address)) ||
			     (f->id == 0 && text_count(word, 1, UINT64_MAX, &f->id));
		if (!taken)
			return ctl_usage(
				ctl,
				"cannot filter by \"%s\"; give an address like 10.0.0.7 or 10.0.0.7:51234, name=NAME, user=USER or an ID, each at most once",
				word);
	}
	if (f->id != 0 && !ctl->args.node)
		return ctl_usage(ctl, "each node has its own IDs; add --node");
	return 0;
}

static void ask(void *arg, size_t i)
{
	const struct client_inquiry *q = arg;
	const struct ctl *ctl = q->ctl;
	const struct kv_node *node = &q->nodes[i];
	struct client_answer *a = &q->answers[i];
	a->asked = node->state != KV_NODE_REMOVED && (!ctl->args.node || ctl_names_node(ctl->args.node, node));
	if (a->asked && q->kills)
		a->status = kv_connections_kill(ctl->client, node->uuid, &q->filter, ctl_timeout_ms(ctl),
						&a->killed, &a->error);
	else if (a->asked)
		a->status = kv_connections_get(ctl->client, node->uuid, &q->filter, ctl_timeout_ms(ctl), &a->list,
					       &a->error);
}

/** Asks the nodes, reports those that failed, and returns the exit code so far. */
static int inquire(struct client_inquiry *q)
{
	struct ctl *ctl = q->ctl;
	struct kv_error err;
	int code = read_filter(ctl, &q->filter);
	if (code != 0)
		return code;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (ctl->args.node && ctl_find_node(ctl, ctl->args.node, &code) == KV_NODE_NONE)
		return code;
	if (kv_nodes(ctl->client, &q->nodes, &q->node_count, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	q->answers = xcalloc(q->node_count, sizeof *q->answers);
	each_node(q->node_count, ask, q);
	for (size_t i = 0; i < q->node_count; i++) {
		const struct client_answer *a = &q->answers[i];
		if (a->status == KV_INVALID) /* the same at every node */
			return ctl_fail(ctl, NULL, &a->error);
		if (a->status != KV_OK)
			code = ctl_worse(code, ctl_fail(ctl, q->nodes[i].name, &a->error));
		q->answered += a->asked && a->status == KV_OK;
	}
	return code;
}

struct client_entry {
	const struct kv_node *node;
	const struct kv_connection *connection;
};

static int compare_load(const void *left, const void *right)
{
	const struct client_entry *x = left, *y = right;
	const struct kv_connection *a = x->connection, *b = y->connection;
	if (a->rate != b->rate)
		return a->rate > b->rate ? -1 : 1;
	if (a->requests != b->requests)
		return a->requests > b->requests ? -1 : 1;
	return x->node != y->node ? x->node->index - y->node->index : (a->id > b->id) - (a->id < b->id);
}

static void set_optional(json_t *row, const char *name, const char *text)
{
	if (text[0] == '\0')
		json_set(row, name, json_null());
	else
		json_set_text(row, name, text);
}

static json_t *entry_row(const struct client_entry *e)
{
	const struct kv_connection *c = e->connection;
	CLEANUP(buf_release) struct buf age = BUF_INIT, idle = BUF_INIT;
	json_t *row = json_object();
	text_append_ms(&age, c->age_ms);
	if (c->idle_ms >= 1000)
		text_append_ms(&idle, c->idle_ms);
	json_set_text(row, "node", e->node->name);
	json_set_number(row, "id", c->id);
	json_set_text(row, "port", c->port);
	json_set_text(row, "address", c->address);
	set_optional(row, "name", c->name);
	set_optional(row, "user", c->user);
	json_set_number(row, "requests_per_sec", c->rate);
	json_set_number(row, "requests", c->requests);
	set_optional(row, "command", c->command);
	json_set_text(row, "age", buf_cstr(&age));
	json_set_number(row, "age_ms", c->age_ms);
	set_optional(row, "idle", buf_cstr(&idle));
	json_set_number(row, "idle_ms", c->idle_ms);
	return row;
}

int cmd_client_ls(struct ctl *ctl)
{
	static const struct output_column columns[] = {{"NODE", "node", COLUMN_RAW},
						       {"ID", "id", COLUMN_RIGHT | COLUMN_RAW},
						       {"PORT", "port", COLUMN_RAW},
						       {"ADDRESS", "address", COLUMN_RAW},
						       {"NAME", "name", COLUMN_RAW},
						       {"USER", "user", COLUMN_RAW},
						       {"REQ/S", "requests_per_sec", COLUMN_RIGHT | COLUMN_RAW},
						       {"REQUESTS", "requests", COLUMN_RIGHT | COLUMN_RAW},
						       {"LAST", "command", 0},
						       {"AGE", "age", COLUMN_RIGHT},
						       {"IDLE", "idle", COLUMN_RIGHT}};
	CLEANUP(inquiry_release) struct client_inquiry q = {.ctl = ctl};
	CLEANUP(buf_release) struct buf list = BUF_INIT;
	int code = inquire(&q);
	if (q.answered == 0)
		return code;
	for (size_t i = 0; i < q.node_count; i++) {
		for (size_t k = 0; q.answers[i].list && k < q.answers[i].list->count; k++) {
			const struct client_entry e = {&q.nodes[i], q.answers[i].list->connections[k]};
			buf_append(&list, &e, sizeof e);
		}
	}
	struct client_entry *entries = (void *)list.data;
	size_t count = list.size / sizeof *entries;
	size_t limit = ctl->args.output == OUTPUT_TABLE && output_is_terminal() ? TABLE_ROWS : count;
	limit = ctl->args.limit ? ctl->args.limit : limit;
	if (count > 0)
		qsort(entries, count, sizeof *entries, compare_load);
	struct output out;
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	for (size_t i = 0; i < MIN(count, limit); i++)
		output_add(&out, entry_row(&entries[i]));
	output_end(&out);
	if (count > limit && !ctl->args.limit && output_is_complete())
		ctl_say(ctl, "showing %zu of %zu connections; use --limit or -o raw for more", limit, count);
	return code;
}

int cmd_client_kill(struct ctl *ctl)
{
	static const struct output_column columns[] = {{"NODE", "node", COLUMN_RAW},
						       {"CLOSED", "closed", COLUMN_RIGHT | COLUMN_RAW}};
	CLEANUP(inquiry_release) struct client_inquiry q = {.ctl = ctl, .kills = true};
	int code = inquire(&q);
	if (q.answered == 0)
		return code;
	uint64_t killed = 0;
	struct output out;
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	for (size_t i = 0; i < q.node_count; i++) {
		if (!q.answers[i].asked || q.answers[i].status != KV_OK)
			continue;
		json_t *row = json_object();
		json_set_text(row, "node", q.nodes[i].name);
		json_set_number(row, "closed", q.answers[i].killed);
		output_add(&out, row);
		killed += q.answers[i].killed;
	}
	output_end(&out);
	if (killed > 0 || code != 0)
		return code;
	ctl_say(ctl, "no connection matches; see kvctl client ls");
	return EXIT_NOT_FOUND;
}
