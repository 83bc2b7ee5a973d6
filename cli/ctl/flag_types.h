/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The types of flags (cli/ctl/flag_table.h), each with its C type and its parser.
 *
 * flag_read_TYPE parses TEXT as a value of FLAG. It returns NULL, or a static message that says what is allowed; the
 * outputs are then unspecified. Strings are borrowed from TEXT.
 */
#ifndef KV_CLI_CTL_FLAG_TYPES_H
#define KV_CLI_CTL_FLAG_TYPES_H

#include <kv/catalog.h>

#include "cli/ctl/flags.h"
#include "cli/text/rows.h"

enum output_format { OUTPUT_TABLE = 1, OUTPUT_JSON = 2, OUTPUT_JSONL = 4, OUTPUT_RAW = 8 };

/** What the writes of a measurement are. */
enum write_kind { WRITE_PUT, WRITE_CAS, WRITE_INCR, WRITE_APPEND };

#define FLAG_TYPE(type, c_type)                                                                                    \
	typedef c_type flag_type_##type;                                                                           \
	const char *flag_read_##type(const struct flag_info *flag, const char *text, flag_type_##type *ret)

FLAG_TYPE(switch, bool); /* TEXT is NULL on the command line, and like "true" in a variable */

FLAG_TYPE(text, const char *);
FLAG_TYPE(nonempty, const char *); /* needs expected */
FLAG_TYPE(path, const char *);
FLAG_TYPE(name, const char *);        /* of a cluster, a region or a zone */
FLAG_TYPE(bucket_text, const char *); /* a name or a number, which is not looked up in the cluster */

/* These three need max and expected, and honour min and allows_none. */
FLAG_TYPE(u32, uint32_t);
FLAG_TYPE(u64, uint64_t);
FLAG_TYPE(size, uint64_t); /* bytes */

FLAG_TYPE(count, uint64_t);    /* above 0 */
FLAG_TYPE(duration, uint64_t); /* milliseconds, above 0; honours allows_none */
FLAG_TYPE(timeout, uint32_t);  /* milliseconds, up to a minute */
FLAG_TYPE(hash, uint64_t);
FLAG_TYPE(version, struct kv_version); /* honours allows_none */
FLAG_TYPE(distribution, double);       /* the exponent of Zipf's law; 0: uniform */
FLAG_TYPE(delimiter, char);

FLAG_TYPE(acks, enum kv_acks);       /* honours allows_none */
FLAG_TYPE(replies, enum kv_replies); /* honours allows_none */
FLAG_TYPE(choice, enum rows_choice);
FLAG_TYPE(format, enum rows_format);
FLAG_TYPE(output, enum output_format);
FLAG_TYPE(write, enum write_kind);

#undef FLAG_TYPE

/* Values of two parts. */

/** "strong" or "bounded=2s". Honours allows_none. */
const char *flag_read_level(const struct flag_info *flag, const char *text, enum kv_level *ret,
			    uint32_t *ret_staleness_ms);

/** A number and NULL, or 0 and a name. */
const char *flag_read_bucket(const struct flag_info *flag, const char *text, uint32_t *ret_number,
			     const char **ret_name);

/** Any text, and its kv_hash. */
const char *flag_read_hashed_text(const struct flag_info *flag, const char *text, const char **ret,
				  uint64_t *ret_hash);

/** "1:4". */
const char *flag_read_ratio(const struct flag_info *flag, const char *text, uint32_t *ret_put, uint32_t *ret_get);

/** "2/4". */
const char *flag_read_share(const struct flag_info *flag, const char *text, uint32_t *ret_share,
			    uint32_t *ret_shares);

#endif
