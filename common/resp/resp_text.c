/* SPDX-License-Identifier: Apache-2.0 */
#include "resp/resp_text.h"

bool resp_is(struct slice text, const char *word)
{
	for (size_t i = 0; i < text.size; i++) {
		uint8_t byte = text.data[i];
		if (byte >= 'A' && byte <= 'Z')
			byte += 'a' - 'A';
		if (word[i] == '\0' || byte != (uint8_t)word[i])
			return false;
	}
	return word[text.size] == '\0';
}
