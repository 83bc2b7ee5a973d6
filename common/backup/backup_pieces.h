/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A restore divides its source into numbered pieces, so that it can resume and be shared. A selection of them is a text with one
 * character for each. The number of a backup's pieces is a power of two.
 */
#ifndef KV_BACKUP_BACKUP_PIECES_H
#define KV_BACKUP_BACKUP_PIECES_H

enum {
	BACKUP_PIECES_MAX = 256,
	BACKUP_PIECE_SIZE_MIN = 1 << 20, /* bytes of files */
	BACKUP_PIECE_WANTED = '1',
	BACKUP_PIECE_SKIPPED = '0',
};

#endif
