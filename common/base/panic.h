/* SPDX-License-Identifier: Apache-2.0 */
/** What a program adds to a failed KV_ASSERT (base/base.h). */
#ifndef KV_BASE_PANIC_H
#define KV_BASE_PANIC_H

/** HOOK runs on the failing thread, before the message is written. Call this before other threads start. */
void panic_set_hook(void (*hook)(void));

#endif
