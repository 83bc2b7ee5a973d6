/* SPDX-License-Identifier: Apache-2.0 */
/** The versions that the Redis port reports. Clients and scripts choose their commands by them. */
#ifndef KV_RESP_VERSION_H
#define KV_RESP_VERSION_H

/* The release of Valkey whose replies the port gives. */
#define RESP_VALKEY_VERSION        "9.1.0"
#define RESP_VALKEY_VERSION_NUMBER 0x090100

/*
 * The newest release of Redis whose additions the port has, for INFO and HELLO. That of 7.4 is the expiry of hash fields, so a
 * cluster reports the earlier version until its feature level allows that.
 */
#define RESP_REDIS_VERSION         "7.4.0"
#define RESP_REDIS_VERSION_EARLIER "7.0.15"

/* For scripts, which do not know the feature level. Valkey gives them the same. */
#define RESP_SCRIPT_VERSION        "7.2.4"
#define RESP_SCRIPT_VERSION_NUMBER 0x070204

#endif
