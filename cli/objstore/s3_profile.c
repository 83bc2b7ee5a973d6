/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/objstore/s3_profile.h"

#include <ctype.h>
#include <errno.h>

#include "base/buf.h"

const char *s3_profile_variable(const char *first, const char *second)
{
	const char *value = getenv(first);
	if (!(value && *value) && second)
		value = getenv(second);
	return value && *value ? value : NULL;
}

const char *s3_profile_text(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));
	return text && *text ? text : NULL;
}

const char *s3_profile_setting(const json_t *profile, const char *first, const char *second, const char *name)
{
	const char *value = s3_profile_variable(first, second);
	return value ? value : s3_profile_text(profile, name);
}

/** Ends TEXT before the first of ENDS, and strips the blanks around it. */
static char *cut(char *text, const char *ends)
{
	size_t size = strcspn(text, ends);
	while (size > 0 && isspace((unsigned char)text[size - 1]))
		size--;
	text[size] = '\0';
	return text + strspn(text, " \t");
}

/** A line that is indented more than the setting before it belongs to that setting, and is skipped. */
static void read_section(FILE *file, const char *wanted, json_t *profile)
{
	CLEANUP(free_ptr) char *line = NULL;
	size_t room = 0, outer = SIZE_MAX;
	bool inside = false;
	while (getline(&line, &room, file) >= 0) {
		size_t indent = strspn(line, " \t");
		char *text = line + indent, *equals = strchr(text, '=');
		if (*text == '[') {
			text = cut(text + 1, "]");
			if (strncmp(text, "profile ", strlen("profile ")) == 0)
				text = cut(text + strlen("profile "), "");
			inside = strcmp(text, wanted) == 0;
			outer = SIZE_MAX;
		} else if (inside && equals && indent <= outer && !strchr("#;", *text)) {
			outer = indent;
			for (char *at = text; at != equals; at++)
				*at = (char)tolower((unsigned char)*at);
			json_t *value = json_string_nocheck(cut(equals + 1, ""));
			json_object_set_new_nocheck(profile, cut(text, "="), value);
		}
	}
}

static enum kv_status read_file(const char *variable, const char *name, json_t *profile, struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	const char *given = s3_profile_variable(variable, NULL), *home = s3_profile_variable("HOME", NULL);
	const char *wanted = s3_profile_variable("AWS_PROFILE", "AWS_DEFAULT_PROFILE");
	if (given)
		buf_append_str(&path, given);
	else if (home)
		buf_printf(&path, "%s/.aws/%s", home, name);
	FILE *file = fopen(buf_cstr(&path), "re");
	if (!file && (errno == ENOENT || !given))
		return KV_OK;
	if (!file)
		return error_set(err, KV_INVALID, "cannot read %.120s: %s; check %s", given, strerror(errno),
				 variable);
	read_section(file, wanted ? wanted : "default", profile);
	fclose(file);
	return KV_OK;
}

enum kv_status s3_profile_load(json_t *profile, struct error *err)
{
	KV_ASSERT(json_is_object(profile));
	enum kv_status status = read_file("AWS_CONFIG_FILE", "config", profile, err);
	return status == KV_OK ? read_file("AWS_SHARED_CREDENTIALS_FILE", "credentials", profile, err) : status;
}
