/* SPDX-License-Identifier: Apache-2.0 */
/*
 * qemu-user has no seccomp, so the real interpreter refuses to run there. The tests get this one, which is never installed.
 * The script `boot` tests the real one.
 */
#include <stddef.h>

const char *skip_confinement(void) __asm__("__wrap_confine_process");

const char *skip_confinement(void) { return NULL; }
