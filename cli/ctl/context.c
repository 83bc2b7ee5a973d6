/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ctl/context.h"

#include <errno.h>
#include <fcntl.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>
#include <yaml.h>

#include "base/yaml_tree.h"
#include "cli/text/text.h"
#include "cli/text/user_dir.h"

/* ---- The file ----------------------------------------------------------------------------------------------------- */

/** The keys of a context besides its name. */
static const struct {
	const char *name;
	enum flag flag;
} fields[] = {{"endpoints", FLAG_ENDPOINTS},
	      {"zone", FLAG_ZONE},
	      {"tls", FLAG_TLS},
	      {"ca_file", FLAG_CA_FILE},
	      {"cert_file", FLAG_CERT_FILE},
	      {"key_file", FLAG_KEY_FILE},
	      {"consistency", FLAG_CONSISTENCY},
	      {"timeout", FLAG_TIMEOUT},
	      {"output", FLAG_OUTPUT},
	      {"user", FLAG_USER},
	      {"password_file", FLAG_PASSWORD_FILE},
	      {"insecure", FLAG_INSECURE},
	      {"bucket", FLAG_BUCKET},
	      {"cluster", FLAG_OWN_CLUSTER},
	      {"region", FLAG_REGION}};

static enum kv_status io_error(struct error *err, const char *path)
{
	return error_set(err, KV_IO, "%s: %s", path, strerror(errno));
}

static enum kv_status directory_path(struct buf *out, struct error *err)
{
	if (user_dir("XDG_CONFIG_HOME", ".config", out))
		return KV_OK;
	return error_set(err, KV_IO, "cannot locate the contexts file because HOME is not set");
}

static enum kv_status read_file(const char *path, struct buf *out, struct error *err)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return errno == ENOENT || errno == ENOTDIR ? KV_OK : io_error(err, path);
	ssize_t got;
	do {
		uint8_t *at = buf_extend(out, 4096);
		got = read(fd, at, 4096);
		out->size -= 4096 - (size_t)MAX(got, (ssize_t)0);
	} while (got > 0 && out->size <= YAML_TREE_SIZE_MAX);
	enum kv_status status = got < 0 ? io_error(err, path) : KV_OK;
	close(fd);
	return status;
}

static bool is_key(const struct yaml_tree *key, const char *name)
{
	return key->text && strcmp(key->text, name) == 0;
}

/** Reads the value that follows KEY into *TEXT. FLAG says what it means; FLAG_COUNT: it is a name. */
static enum kv_status read_text(const struct yaml_tree *key, enum flag flag, const char *path, char **text,
				struct error *err)
{
	CLEANUP(buf_release) struct buf joined = BUF_INIT;
	const struct yaml_tree *value = key + 1;
	if (*text)
		return error_set(err, KV_INVALID, "%s:%u: %s is given twice", path, key->line, key->text);
	/* A context may be called null, and earlier releases wrote that without quotes. */
	if (value->kind == YAML_TREE_EMPTY || (value->kind == YAML_TREE_NULL && flag != FLAG_COUNT))
		return KV_OK;
	if (value->text)
		buf_append_str(&joined, value->text);
	else if (flag != FLAG_ENDPOINTS || !yaml_tree_join(value, &joined))
		return error_set(err, KV_INVALID, "%s:%u: %s needs %s", path, key->line, key->text,
				 flag == FLAG_ENDPOINTS ? "a list of host:port" : "one value");
	const char *home = getenv("HOME");
	bool on;
	if ((flag == FLAG_TLS || flag == FLAG_INSECURE) && yaml_tree_bool(value->text, &on)) {
		buf_clear(&joined);
		buf_append_str(&joined, on ? "true" : "false");
	} else if (flags_have(CONTEXT_PATHS, flag) && home && strncmp(value->text, "~/", 2) == 0) {
		buf_clear(&joined);
		buf_printf(&joined, "%s%s", home, value->text + 1);
	}
	*text = xstrdup(buf_cstr(&joined));
	return KV_OK;
}

static enum kv_status read_field(const struct yaml_tree *key, const char *path, struct context *context,
				 struct error *err)
{
	CLEANUP(buf_release) struct buf allowed = BUF_INIT;
	if (is_key(key, "name"))
		return read_text(key, FLAG_COUNT, path, &context->name, err);
	for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
		if (is_key(key, fields[i].name))
			return read_text(key, fields[i].flag, path, context_text(context, fields[i].flag), err);
		buf_printf(&allowed, " %s", fields[i].name);
	}
	return error_set(err, KV_INVALID, "%s:%u: unknown key \"%.40s\"; allowed here: name%s", path, key->line,
			 key->text ? key->text : "", buf_cstr(&allowed));
}

static enum kv_status read_list(const struct yaml_tree *list, const char *path, struct contexts *ret,
				struct error *err)
{
	if (ret->list)
		return error_set(err, KV_INVALID, "%s:%u: contexts is given twice", path, list->line);
	if ((list->kind != YAML_TREE_LIST && !yaml_tree_is_unset(list)) || list->count > CONTEXTS_MAX)
		return error_set(err, KV_INVALID,
				 "%s:%u: contexts needs a list of at most %u entries like \"- name: prod\"", path,
				 list->line, CONTEXTS_MAX);
	ret->list = xcalloc(list->count + 1, sizeof *ret->list);
	for (size_t i = 0; i < list->count; i++) {
		const struct yaml_tree *entry = &list->items[i];
		struct context *context = &ret->list[ret->count++];
		for (size_t k = 0; entry->kind == YAML_TREE_MAP && k < entry->count; k += 2) {
			if (read_field(&entry->items[k], path, context, err) != KV_OK)
				return KV_INVALID;
		}
		if (!context->name)
			return error_set(err, KV_INVALID, "%s:%u: a context needs a name, like \"- name: prod\"",
					 path, entry->line);
	}
	return KV_OK;
}

static enum kv_status read_contexts(struct slice text, const char *path, struct contexts *ret, struct error *err)
{
	CLEANUP(yaml_tree_release) struct yaml_tree top = {0};
	CLEANUP(buf_release) struct buf why = BUF_INIT;
	if (yaml_tree_parse(text, path, &top, &why) != KV_OK)
		return error_set(err, KV_INVALID, "%.*s", (int)why.size - 1, buf_cstr(&why));
	if (top.kind != YAML_TREE_MAP && !yaml_tree_is_unset(&top))
		return error_set(err, KV_INVALID, "%s:%u: expected a mapping with the keys current and contexts",
				 path, top.line);
	enum kv_status status = KV_OK;
	for (size_t i = 0; status == KV_OK && i < top.count; i += 2) {
		const struct yaml_tree *key = &top.items[i];
		if (is_key(key, "current"))
			status = read_text(key, FLAG_COUNT, path, &ret->current, err);
		else if (is_key(key, "contexts"))
			status = read_list(key + 1, path, ret, err);
		else
			status = error_set(err, KV_INVALID,
					   "%s:%u: unknown key \"%.40s\"; allowed here: current contexts", path,
					   key->line, key->text ? key->text : "");
	}
	bool is_null = ret->current && (strcmp(ret->current, "~") == 0 || strcasecmp(ret->current, "null") == 0);
	if (status == KV_OK && is_null && !contexts_find(ret, ret->current))
		free(TAKE_PTR(ret->current));
	return status;
}

static enum kv_status check_names(const struct contexts *c, const char *path, struct error *err)
{
	for (unsigned i = 0; i < c->count; i++) {
		if (!context_name_is_good(c->list[i].name))
			return error_set(err, KV_INVALID, "%s: \"%.64s\" is not a valid context name", path,
					 c->list[i].name);
		if (contexts_find(c, c->list[i].name) != &c->list[i])
			return error_set(err, KV_INVALID, "%s: context \"%.64s\" is defined twice", path,
					 c->list[i].name);
	}
	return KV_OK;
}

enum kv_status contexts_load(struct contexts *ret, struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	*ret = (struct contexts){0};
	if (!user_dir("XDG_CONFIG_HOME", ".config", &path))
		return KV_OK;
	buf_append_str(&path, "/config.yaml");
	enum kv_status status = read_file(buf_cstr(&path), &text, err);
	if (status == KV_OK)
		status = read_contexts(buf_slice(&text), buf_cstr(&path), ret, err);
	if (status == KV_OK)
		status = check_names(ret, buf_cstr(&path), err);
	if (status != KV_OK)
		contexts_release(ret);
	return status;
}

/** Writes beside the file and puts it in its place. */
static enum kv_status replace_file(const char *path, const char *text, size_t size, struct error *err)
{
	CLEANUP(buf_release) struct buf beside = BUF_INIT;
	buf_printf(&beside, "%s.%ld", path, (long)getpid());
	int fd = open(buf_cstr(&beside), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd < 0)
		return io_error(err, buf_cstr(&beside));
	ssize_t put = write(fd, text, size);
	bool good = put == (ssize_t)size && fsync(fd) == 0;
	if (!good && put >= 0 && (size_t)put < size)
		errno = ENOSPC;
	enum kv_status status = good ? KV_OK : io_error(err, path);
	close(fd);
	if (status == KV_OK && rename(buf_cstr(&beside), path) != 0)
		status = io_error(err, path);
	if (status != KV_OK)
		unlink(buf_cstr(&beside));
	return status;
}

static int add_text(yaml_document_t *document, const char *text)
{
	bool looks_null = strcmp(text, "~") == 0 || strcasecmp(text, "null") == 0;
	return yaml_document_add_scalar(document, NULL, (const yaml_char_t *)text, -1,
					looks_null ? YAML_SINGLE_QUOTED_SCALAR_STYLE : YAML_ANY_SCALAR_STYLE);
}

/** Adds NAME: TEXT to MAP, unless TEXT is NULL. False if it is not UTF-8. */
static bool add_pair(yaml_document_t *document, int map, const char *name, const char *text)
{
	int value = text ? add_text(document, text) : 0;
	return !text ||
	       (value && yaml_document_append_mapping_pair(document, map, add_text(document, name), value));
}

static int on_output(void *out, unsigned char *bytes, size_t size)
{
	buf_append(out, bytes, size);
	return 1;
}

static bool write_contexts(const struct contexts *contexts, struct buf *out)
{
	CLEANUP(yaml_document_delete) yaml_document_t document;
	CLEANUP(yaml_emitter_delete) yaml_emitter_t emitter;
	bool good =
		yaml_document_initialize(&document, NULL, NULL, NULL, 1, 1) && yaml_emitter_initialize(&emitter);
	KV_ASSERT(good);
	int top = yaml_document_add_mapping(&document, NULL, YAML_BLOCK_MAPPING_STYLE);
	int list = yaml_document_add_sequence(&document, NULL, YAML_BLOCK_SEQUENCE_STYLE);
	good = add_pair(&document, top, "current", contexts->current) &&
	       yaml_document_append_mapping_pair(&document, top, add_text(&document, "contexts"), list);
	for (unsigned i = 0; good && i < contexts->count; i++) {
		struct context *context = &contexts->list[i];
		int entry = yaml_document_add_mapping(&document, NULL, YAML_BLOCK_MAPPING_STYLE);
		good = yaml_document_append_sequence_item(&document, list, entry) &&
		       add_pair(&document, entry, "name", context->name);
		for (size_t k = 0; good && k < ARRAY_SIZE(fields); k++)
			good = add_pair(&document, entry, fields[k].name, *context_text(context, fields[k].flag));
	}
	yaml_emitter_set_output(&emitter, on_output, out);
	yaml_emitter_set_unicode(&emitter, 1);
	return good && yaml_emitter_dump(&emitter, &document) && yaml_emitter_flush(&emitter);
}

enum kv_status contexts_save(const struct contexts *contexts, struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	enum kv_status status = directory_path(&path, err);
	if (status == KV_OK)
		status = user_dir_make(buf_cstr(&path), err);
	if (status != KV_OK)
		return status;
	buf_append_str(&path, "/config.yaml");
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	if (!write_contexts(contexts, &text))
		return error_set(err, KV_IO, "%s: a value is not UTF-8 and cannot be saved", buf_cstr(&path));
	return replace_file(buf_cstr(&path), buf_cstr(&text), text.size, err);
}

/* ---- The list ----------------------------------------------------------------------------------------------------- */

char **context_text(struct context *context, enum flag flag)
{
	switch ((int)flag) {
	case FLAG_ENDPOINTS:
		return &context->endpoints;
	case FLAG_OWN_CLUSTER:
		return &context->cluster;
	case FLAG_ZONE:
		return &context->zone;
	case FLAG_REGION:
		return &context->region;
	case FLAG_TLS:
		return &context->tls;
	case FLAG_CA_FILE:
		return &context->ca_file;
	case FLAG_CERT_FILE:
		return &context->cert_file;
	case FLAG_KEY_FILE:
		return &context->key_file;
	case FLAG_USER:
		return &context->user;
	case FLAG_PASSWORD_FILE:
		return &context->password_file;
	case FLAG_INSECURE:
		return &context->insecure;
	case FLAG_BUCKET:
		return &context->bucket;
	case FLAG_CONSISTENCY:
		return &context->consistency;
	case FLAG_TIMEOUT:
		return &context->timeout;
	case FLAG_OUTPUT:
		return &context->output;
	default:
		KV_UNREACHABLE("no flag of a context");
	}
}

static void context_release(struct context *c)
{
	free(c->name);
	for (int flag = 0; flag < FLAG_COUNT; flag++) {
		if (flags_have(CONTEXT_FLAGS, (enum flag)flag))
			free(*context_text(c, (enum flag)flag));
	}
	*c = (struct context){0};
}

void contexts_release(struct contexts *contexts)
{
	for (unsigned i = 0; i < contexts->count; i++)
		context_release(&contexts->list[i]);
	free(contexts->list);
	free(contexts->current);
	*contexts = (struct contexts){0};
}

struct context *contexts_find(const struct contexts *contexts, const char *name)
{
	for (unsigned i = 0; i < contexts->count; i++) {
		if (strcmp(contexts->list[i].name, name) == 0)
			return &contexts->list[i];
	}
	return NULL;
}

struct context *contexts_add(struct contexts *contexts, const char *name)
{
	KV_ASSERT(context_name_is_good(name));
	KV_ASSERT(!contexts_find(contexts, name));
	contexts->list = xrealloc(contexts->list, (contexts->count + 1) * sizeof *contexts->list);
	struct context *added = &contexts->list[contexts->count++];
	*added = (struct context){.name = xstrdup(name)};
	return added;
}

void contexts_remove(struct contexts *contexts, struct context *context)
{
	size_t index = (size_t)(context - contexts->list);
	KV_ASSERT(index < contexts->count);
	if (contexts->current && strcmp(contexts->current, context->name) == 0)
		free(TAKE_PTR(contexts->current));
	context_release(context);
	memmove(context, context + 1, (contexts->count - index - 1) * sizeof *context);
	contexts->count--;
}

bool context_name_is_good(const char *name)
{
	size_t size = strlen(name);
	return size >= 1 && size <= 64 && strcmp(name, CONTEXT_DEFAULT) != 0 &&
	       strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.") == size;
}

static bool apply_texts(struct context *context, struct args *args, const enum flag *allowed, struct buf *why)
{
	for (int flag = 0; flag < FLAG_COUNT; flag++) {
		if (!flags_have(CONTEXT_FLAGS, (enum flag)flag) || !flags_have(allowed, (enum flag)flag) ||
		    args_given(args, (enum flag)flag))
			continue;
		const char *text = *context_text(context, (enum flag)flag);
		if (!text || !*text)
			continue;
		if (flag == FLAG_PASSWORD_FILE && context->user && strcmp(context->user, args->user) != 0)
			continue; /* it is another user's */
		if (flag == FLAG_OWN_CLUSTER && context->endpoints &&
		    strcmp(context->endpoints, args->endpoints) != 0)
			continue; /* it is that of other endpoints */
		const char *mistake = args_default(args, (enum flag)flag, text);
		if (mistake) {
			buf_printf(why, "context \"%s\", %s %s: %s", context->name,
				   flag_info((enum flag)flag)->name, text, mistake);
			return false;
		}
	}
	return true;
}

bool contexts_apply(struct contexts *contexts, struct args *args, const enum flag *allowed, struct buf *why)
{
	const char *name = args->context ? args->context : contexts->current;
	if (!name || !*name || strcmp(name, CONTEXT_DEFAULT) == 0)
		return true;
	struct context *context = contexts_find(contexts, name);
	if (context)
		return apply_texts(context, args, allowed, why);
	CLEANUP(free_ptr) const char **names = xcalloc(contexts->count + 1, sizeof *names);
	for (unsigned i = 0; i < contexts->count; i++)
		names[i] = contexts->list[i].name;
	const char *nearest = text_nearest(name, names, contexts->count);
	buf_printf(why, "context \"%s\" does not exist%s; kvctl ctx ls lists the contexts", name,
		   args->context ? "" : ", although it is set as the current one");
	if (nearest)
		buf_printf(why, "; did you mean \"%s\"?", nearest);
	return false;
}
