/* SPDX-License-Identifier: Apache-2.0 */
#include "server/sys/crash.h"

#include <dlfcn.h>
#include <execinfo.h>
#include <signal.h>
#include <unistd.h>

#include "base/klog.h"
#include "server/sys/log_queue.h"
#include "server/sys/release.h"

enum {
	FRAMES_MAX = 32,
	FRAMES_TEXT_SIZE = 512, /* the log cuts longer values */
	REPORT_S = 3,           /* SIGALRM, which nobody handles, ends a report that hangs */
};

static struct {
	int number;
	const char *name;
	struct sigaction before;
} fatal[] = {{.number = SIGSEGV, .name = "SIGSEGV"},
	     {.number = SIGBUS, .name = "SIGBUS"},
	     {.number = SIGFPE, .name = "SIGFPE"},
	     {.number = SIGILL, .name = "SIGILL"},
	     {.number = SIGABRT, .name = "SIGABRT"}};

/** "kvd+0x1a2b libc.so.6+0x3c4d": offsets for addr2line. It allocates nothing, because the heap may be what is broken. */
static void format_frames(void *const *frames, int count, char text[FRAMES_TEXT_SIZE])
{
	size_t used = 0;
	for (int i = 0; i < count; i++) {
		Dl_info object;
		if (!dladdr(frames[i], &object))
			object = (Dl_info){.dli_fname = "?"};
		const char *slash = strrchr(object.dli_fname, '/');
		int size = snprintf(text + used, FRAMES_TEXT_SIZE - used, "%s%s+0x%zx", used ? " " : "",
				    slash ? slash + 1 : object.dli_fname,
				    (size_t)((uintptr_t)frames[i] - (uintptr_t)object.dli_fbase));
		if (size < 0 || (size_t)size >= FRAMES_TEXT_SIZE - used)
			break;
		used += (size_t)size;
	}
	text[used] = '\0';
}

static void on_signal(int number, siginfo_t *info, void *context)
{
	void *frames[FRAMES_MAX];
	char text[FRAMES_TEXT_SIZE];
	size_t i = 0;
	while (i + 1 < ARRAY_SIZE(fatal) && fatal[i].number != number)
		i++;
	alarm(REPORT_S);
	format_frames(frames + 1, backtrace(frames, FRAMES_MAX) - 1, text); /* without this function */
	log_queue_bypass();
	log_error("server.crashed", L_STR("signal", fatal[i].name), L_STR("version", release.version),
		  L_STR("backtrace", text),
		  L_STR("action", "restart the node, and report this line and those before it as a bug"));
	alarm(0);
	sigaction(number, &fatal[i].before, NULL);
	if (info->si_code <= 0) /* it was sent; a fault recurs by itself */
		raise(number);
}

void crash_install(void)
{
	void *frame;
	backtrace(&frame, 1); /* the first call loads the unwinder, which a handler must not do */
	const struct sigaction action = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO | SA_ONSTACK};
	for (size_t i = 0; i < ARRAY_SIZE(fatal); i++) {
		int failed = sigaction(fatal[i].number, &action, &fatal[i].before);
		KV_ASSERT(failed == 0);
	}
}
