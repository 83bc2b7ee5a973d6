/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Checks that transactions and strong single-key operations are strictly serializable, by the method of Elle: the lists that
 * were read, and the versions in the responses, give the order of each key's writes. That order and real time give a precedence
 * graph, which must have no cycle. The time is O(n log n) in the size of the history, plus the reads of each account times
 * its writes of unknown version.
 *
 *   outcome       no transaction is reported both as committed and as not applied; a failed condition really did not hold
 *   aborted       nobody reads an element of a transaction that did not commit
 *   intermediate  nobody reads a list between two appends of another transaction, and a transaction sees its own appends
 *   duplicate     no list has an element twice, and all reads of a list are prefixes of one another
 *   balance       the balance under a version is the sum of the additions up to that version, since the last overwrite
 *   sum           a transaction that reads all accounts finds a total of 0, provided that all writes are transfers
 *   cycle         covers lost updates, stale reads, read and write skew, and transactions that are applied in part
 *
 * A transaction in doubt counts as committed once an element of it is read, and may or may not have changed balances otherwise.
 * Weak reads may be stale, and may show a single-key write that never takes effect. What they show of a transaction must be
 * committed. To notice every lost write, end the history with strong reads of all keys.
 */
#ifndef KV_VERIFY_CHECK_SERIAL_H
#define KV_VERIFY_CHECK_SERIAL_H

#include "verify/serial.h"

/** Returns false and fills V on a violation. The message names transactions as T and their index. */
bool check_serial(const struct serial_history *h, struct verdict *v);

/**
 * The same, and the pipelined transactions of each connection take effect in the order in which they were sent. Those that got an
 * error are exempt. One without a response must have committed if a later one has. The time is quadratic at worst.
 */
bool check_connection_order(const struct serial_history *h, struct verdict *v);

#endif
