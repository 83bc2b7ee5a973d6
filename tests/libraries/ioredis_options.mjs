// SPDX-License-Identifier: Apache-2.0
import { readFileSync } from 'node:fs';

// The options of ioredis for the SETTINGS of failover.py.
export function bySentinel({ sentinels, ca, username, password }, socketTimeout) {
  const tls = { ca: readFileSync(ca) };
  return { name: 'kvd', sentinels, username, password, sentinelUsername: username, sentinelPassword: password,
    tls, sentinelTLS: tls, enableTLSForSentinelMode: true, sentinelCommandTimeout: 5000, socketTimeout };
}
