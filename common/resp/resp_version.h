/* SPDX-License-Identifier: Apache-2.0 */
/** The versions that the Redis port reports. Clients and scripts choose their commands by them. */
#ifndef KV_RESP_VERSION_H
#define KV_RESP_VERSION_H

/* The release of Valkey whose replies the port gives. */
#define RESP_VALKEY_VERSION        "9.1.0"
#define RESP_VALKEY_VERSION_NUMBER 0x090100

/* The newest release of Redis whose additions the port has. */
#define RESP_REDIS_VERSION        "7.0.15"
#define RESP_REDIS_VERSION_NUMBER 0x07000F

#endif
