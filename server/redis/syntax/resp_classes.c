/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/syntax/resp_classes.h"

#include <stdio.h>

#define USUAL_LETTERS "g$lshzxetd" /* for which A stands */

/** Letter n is bit n of a set. */
static const char letters[] = USUAL_LETTERS "nKEm";

static_assert(sizeof letters <= RESP_CLASSES_TEXT_SIZE);

constexpr uint32_t USUAL = (1u << (sizeof USUAL_LETTERS - 1)) - 1;
constexpr uint32_t IS_SET = 1u << 31;

/** 0 for an unknown LETTER. */
static uint32_t bit_of(uint8_t letter)
{
	const char *at = memchr(letters, letter, sizeof letters - 1);
	return at ? 1u << (at - letters) : 0;
}

bool resp_classes_parse(struct slice text, uint32_t *ret)
{
	uint32_t classes = IS_SET;
	for (size_t i = 0; i < text.size; i++) {
		uint32_t bits = text.data[i] == 'A' ? USUAL : bit_of(text.data[i]);
		if (bits == 0)
			return false;
		classes |= bits;
	}
	*ret = classes;
	return true;
}

void resp_classes_format(uint32_t classes, char text[RESP_CLASSES_TEXT_SIZE])
{
	if (classes == 0) {
		snprintf(text, RESP_CLASSES_TEXT_SIZE, "g$xeKE");
		return;
	}

	if ((classes & USUAL) == USUAL) {
		*text++ = 'A';
		classes &= ~USUAL;
	}
	for (size_t i = 0; letters[i]; i++) {
		if (classes & 1u << i)
			*text++ = letters[i];
	}
	*text = '\0';
}

bool resp_classes_are_on(uint32_t classes)
{
	uint32_t channels = bit_of('K') | bit_of('E');
	return (classes & channels) && (classes & ~(channels | IS_SET));
}
