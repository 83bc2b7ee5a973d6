/* SPDX-License-Identifier: Apache-2.0 */
/* A release that can do feature level 3 at most: linked in the place of server/sys/release.c. */
#include "proto/frame.h"
#include "server/sys/release.h"

const struct release release = {
	.version = "third",
	.proto_min = PROTO_VERSION_MIN,
	.proto_max = PROTO_VERSION_MAX,
	.feature_level = 3,
};
