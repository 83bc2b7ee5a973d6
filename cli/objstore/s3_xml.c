/* SPDX-License-Identifier: Apache-2.0 */
#include <expat.h>
#include <limits.h>

#include "cli/objstore/s3_xml.h"
#include "cli/text/text.h"

struct s3_xml_parse {
	XML_Parser parser;
	struct s3_xml *document;
	unsigned depth;
	struct buf text; /* of the innermost element */
	struct buf key;  /* of the object that is being listed */
	uint64_t size;
};

static void on_start(void *arg, const char *name, const char **attributes)
{
	struct s3_xml_parse *p = arg;
	if (p->depth++ == 0)
		p->document->is_listing = strcmp(name, "ListBucketResult") == 0;
	buf_clear(&p->text);
}

static void on_text(void *arg, const char *text, int size)
{
	struct s3_xml_parse *p = arg;
	buf_append(&p->text, text, (size_t)size);
}

static void keep(const struct s3_xml_parse *p, struct buf *out)
{
	buf_clear(out);
	buf_append_slice(out, buf_slice(&p->text));
}

static void on_end(void *arg, const char *name)
{
	struct s3_xml_parse *p = arg;
	struct s3_xml *d = p->document;
	if (strcmp(name, "Key") == 0)
		keep(p, &p->key);
	else if (strcmp(name, "Size") == 0)
		p->size = strtoull(buf_cstr(&p->text), NULL, 10);
	else if (strcmp(name, "Contents") == 0 && d->on_object)
		d->on_object(d->arg, buf_cstr(&p->key), p->size);
	else if (strcmp(name, "IsTruncated") == 0)
		d->truncated = strcmp(buf_cstr(&p->text), "true") == 0;
	else if (strcmp(name, "NextContinuationToken") == 0)
		keep(p, &d->next_token);
	else if (strcmp(name, "Code") == 0)
		keep(p, &d->code);
	else if (strcmp(name, "Message") == 0)
		keep(p, &d->message);
	else if (strcmp(name, "AccessKeyId") == 0)
		keep(p, &d->access_key);
	else if (strcmp(name, "SecretAccessKey") == 0)
		keep(p, &d->secret_key);
	else if (strcmp(name, "SessionToken") == 0)
		keep(p, &d->session_token);
	else if (strcmp(name, "Expiration") == 0)
		keep(p, &d->expiration);
	p->depth--;
}

/** S3 sends none, and without one there are no entities to expand. */
static void on_doctype(void *arg, const char *name, const char *system, const char *public, int has_subset)
{
	struct s3_xml_parse *p = arg;
	XML_StopParser(p->parser, XML_FALSE);
}

bool s3_xml_parse(struct slice text, struct s3_xml *document)
{
	struct s3_xml_parse p = {.parser = XML_ParserCreate(NULL), .document = document};
	KV_ASSERT(p.parser);
	XML_SetUserData(p.parser, &p);
	XML_SetElementHandler(p.parser, on_start, on_end);
	XML_SetCharacterDataHandler(p.parser, on_text);
	XML_SetStartDoctypeDeclHandler(p.parser, on_doctype);
	bool parsed = text.size <= INT_MAX &&
		      XML_Parse(p.parser, (const char *)text.data, (int)text.size, XML_TRUE) == XML_STATUS_OK;
	XML_ParserFree(p.parser);
	buf_release(&p.text);
	buf_release(&p.key);
	return parsed;
}

const char *s3_xml_error(const struct s3_xml *document, struct buf *out)
{
	if (document->code.size > 0) {
		buf_append_str(out, " ");
		text_escape_all(out, buf_slice(&document->code));
		buf_append_str(out, ": ");
		text_escape_all(out, buf_slice(&document->message));
	}
	return buf_cstr(out);
}

void s3_xml_release(struct s3_xml *document)
{
	buf_release(&document->next_token);
	buf_release(&document->access_key);
	buf_release(&document->secret_key);
	buf_release(&document->session_token);
	buf_release(&document->expiration);
	buf_release(&document->code);
	buf_release(&document->message);
}
