/* SPDX-License-Identifier: Apache-2.0 */
#include "client/model/report.h"

#include <stdarg.h>

enum { MESSAGE_SIZE = 512 };

size_t report_counters(const struct client_counters *counters, struct kv_counter *ret, size_t room)
{
#define X(name) {#name, atomic_load_explicit(&counters->name, memory_order_relaxed)},
	const struct kv_counter all[] = {CLIENT_COUNTERS(X)};
#undef X
	for (size_t i = 0; i < MIN(room, ARRAY_SIZE(all)); i++)
		ret[i] = all[i];
	return ARRAY_SIZE(all);
}

void kv_config_set_log(struct kv_config *config, kv_log_callback callback, void *arg)
{
	config->log = callback;
	config->log_arg = arg;
}

void report_event(const struct kv_config *config, enum kv_log_level level, const char *event, const char *format,
		  ...)
{
	if (!config->log)
		return;
	char message[MESSAGE_SIZE];
	va_list args;
	va_start(args, format);
	vsnprintf(message, sizeof message, format, args);
	va_end(args);
	config->log(level, event, message, config->log_arg);
}
