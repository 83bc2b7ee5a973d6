/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The decoders of an archive: envelopes, segments, manifests, names and the XML of S3. Each gets every input. What one accepts must
 * encode to something that it accepts as the same, and a sealed object opens only to what was sealed.
 */
#include "cli/archive/envelope.h"
#include "cli/archive/manifest.h"
#include "cli/archive/segment.h"
#include "cli/objstore/s3_xml.h"
#include "storage/keyring.h"
#include "tests/fuzz/fuzz.h"

#define NAME    "data/name"
#define CONTENT slice_str("the only content that was sealed, and sealed, and sealed")

static const struct master_keys master = {.count = 1, .keys = {{{1}}}};

static void check_envelope(struct slice bytes)
{
	CLEANUP(buf_release) struct buf content = BUF_INIT;
	enum kv_status status = envelope_unwrap(NULL, NAME, bytes, &content, NULL);
	KV_ASSERT(status == KV_OK || status == KV_CORRUPT || status == KV_VERSION || status == KV_REFUSED);
	if (bytes.size < ENVELOPE_HEADER_SIZE || bytes.data[0] != 'K')
		return;
	struct envelope_keys *keys = envelope_keys_new(&master);
	KV_ASSERT(envelope_unwrap(keys, NAME, bytes, &content, NULL) != KV_OK ||
		  slice_equal(buf_slice(&content), CONTENT));
	KV_ASSERT(envelope_unwrap(keys, NAME "2", bytes, &content, NULL) != KV_OK);
	envelope_keys_free(keys);
}

static void check_segment(struct slice bytes)
{
	CLEANUP(buf_release) struct buf copy = BUF_INIT;
	struct reader r = reader_of(bytes);
	uint64_t rows, left;
	if (!segment_count(bytes, &rows))
		return;
	for (struct segment_row row; segment_next(&r, &row);)
		segment_append(&copy, &row);
	uint64_t kept = segment_compact(&copy);
	KV_ASSERT(segment_count(buf_slice(&copy), &left) && left == kept && kept <= rows);
}

static void check_manifests(struct slice bytes)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT, again = BUF_INIT;
	const struct object_id own = {1, 9};
	struct archive_mark mark;
	struct chain chain;
	struct archive_identity identity;
	struct archive_draft draft;
	KV_ASSERT(!manifest_decode_draft(bytes, &draft) ||
		  (draft.position_size > 0 && draft.state.cursor_size > 0));
	KV_ASSERT(!manifest_decode_identity(bytes, &identity) || strlen(identity.cluster) == UUID_TEXT_SIZE - 1);
	KV_ASSERT(!manifest_decode_list(bytes, own, &chain) || object_id_compare(chain.earlier.id, own) < 0);
	if (!manifest_decode_mark(bytes, &mark))
		return;
	manifest_encode_mark(&mark, &text);
	KV_ASSERT(manifest_decode_mark(buf_slice(&text), &mark));
	manifest_encode_mark(&mark, &again);
	KV_ASSERT(slice_equal(buf_slice(&text), buf_slice(&again)));
}

static void check_name(void *arg, const char *name, uint64_t size)
{
	struct objstore_listing *listing = arg;
	struct mark_id mark;
	struct object_id id;
	objstore_listing_add(listing, &(struct objstore_range){.folder = MANIFEST_MARKS}, name, size);
	KV_ASSERT(!mark_id_parse(name, &mark) || strcmp(mark_id_name(mark).text, name) == 0);
	KV_ASSERT(!object_id_parse(name, &id) || strcmp(object_id_name(id).text, name) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEANUP(objstore_listing_release) struct objstore_listing listing = {0};
	CLEANUP(s3_xml_release) struct s3_xml document = {.on_object = check_name, .arg = &listing};
	check_envelope(slice_of(data, size));
	check_segment(slice_of(data, size));
	check_manifests(slice_of(data, size));
	KV_ASSERT(!s3_xml_parse(slice_of(data, size), &document) || size > 0);
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	enum { PLAIN, SEALED, SEGMENT, LIST, MARK, LISTING, SEEDS };
	const struct object_ref ref = {.id = {1, 2}, .size = 100, .rows = 3};
	const struct chain chain = {.earlier = ref, .count = 2, .segments = {{.id = {1, 3}}, {.id = {1, 4}}}};
	const struct archive_mark mark = {.id = {1, 7, 1772366400000, MARK_GAP_PAUSED},
					  .cluster = "01234567-89ab-cdef-0123-456789abcdef",
					  .last = {1, 9},
					  .generation = {.since = {1, 1}, .base = ref, .changes = chain},
					  .catalog = ref,
					  .cursor_size = 4};
	if (index == PLAIN || index == SEALED) {
		CLEANUP(buf_release) struct buf object = BUF_INIT;
		struct envelope_keys *keys = index == SEALED ? envelope_keys_new(&master) : NULL;
		envelope_wrap(keys, NAME, CONTENT, &object);
		buf_append_slice(out, buf_slice(&object));
		envelope_keys_free(keys);
	} else if (index == SEGMENT) {
		segment_append(out,
			       &(struct segment_row){.key = slice_str("k"), .value = CONTENT, .expires_ms = 5});
		segment_append(out, &(struct segment_row){.key = slice_str("k"), .fence = 2, .deleted = true});
	} else if (index == LIST) {
		manifest_encode_list(&chain, out);
	} else if (index == MARK) {
		manifest_encode_mark(&mark, out);
	} else if (index == LISTING) {
		buf_printf(out,
			   "<ListBucketResult><IsTruncated>true</IsTruncated><Contents><Key>%s</Key><Size>1</Size>"
			   "</Contents><Contents><Key>%s</Key></Contents></ListBucketResult>",
			   mark_id_name(mark.id).text, object_id_name(ref.id).text);
	}
	return index < SEEDS;
}
