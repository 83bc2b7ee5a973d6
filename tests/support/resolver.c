/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/resolver.h"

#include <dlfcn.h>
#include <netdb.h>
#include <pthread.h>

typedef int (*getaddrinfo_fn)(const char *, const char *, const struct addrinfo *, struct addrinfo **);

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static unsigned asked, answered, allowed;
static bool is_open;
static _Atomic int failure;

static bool ends_in(const char *host, const char *end)
{
	size_t size = host ? strlen(host) : 0, end_size = strlen(end);
	return size > end_size && strcmp(host + size - end_size, end) == 0;
}

static void wait_for_leave(void)
{
	pthread_mutex_lock(&lock);
	unsigned number = ++asked;
	while (number > allowed && !is_open)
		pthread_cond_wait(&changed, &lock);
	answered++;
	pthread_mutex_unlock(&lock);
}

static int find_two(getaddrinfo_fn real, const char *service, const struct addrinfo *hints, struct addrinfo **ret)
{
	int failed = real("127.0.0.2", service, hints, ret);
	return failed ? failed : real("127.0.0.1", service, hints, &(*ret)->ai_next);
}

int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **ret)
{
	getaddrinfo_fn real = (getaddrinfo_fn)dlsym(RTLD_NEXT, "getaddrinfo");
	KV_ASSERT(real);
	bool numeric_only = hints && hints->ai_flags & AI_NUMERICHOST;
	if (ends_in(host, ".flaky") && !numeric_only)
		return failure != 0 ? failure : real("127.0.0.1", service, hints, ret);
	if (ends_in(host, ".two") && !numeric_only)
		return find_two(real, service, hints, ret);
	if (!ends_in(host, ".slow") || numeric_only)
		return real(host, service, hints, ret);
	wait_for_leave();
	return real("127.0.0.1", service, hints, ret);
}

static unsigned look(const unsigned *number)
{
	pthread_mutex_lock(&lock);
	unsigned now = *number;
	pthread_mutex_unlock(&lock);
	return now;
}

unsigned resolver_asked(void) { return look(&asked); }

unsigned resolver_answered(void) { return look(&answered); }

void resolver_fail_with(int error) { failure = error; }

void resolver_let_go(bool open)
{
	pthread_mutex_lock(&lock);
	allowed = asked;
	is_open = open;
	pthread_cond_broadcast(&changed);
	pthread_mutex_unlock(&lock);
}
