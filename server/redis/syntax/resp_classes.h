/* SPDX-License-Identifier: Apache-2.0 */
/** The value of the setting notify-keyspace-events: a set of letters, each for a kind of channel or a class of events. Pure. */
#ifndef KV_SERVER_REDIS_CLASSES_H
#define KV_SERVER_REDIS_CLASSES_H

#include "base/slice.h"

enum { RESP_CLASSES_TEXT_SIZE = 16 };

/** False if TEXT has an unknown letter. The set is never 0, so that can stand for "not set". */
MUST_USE bool resp_classes_parse(struct slice text, uint32_t *ret);

/** Writes the letters as Valkey orders them, and a NUL. For 0 they are those of the events that a subscriber gets unasked. */
void resp_classes_format(uint32_t classes, char text[RESP_CLASSES_TEXT_SIZE]);

/** True if they have both a kind of channel and a class of events. Valkey sends nothing otherwise. */
bool resp_classes_are_on(uint32_t classes);

#endif
