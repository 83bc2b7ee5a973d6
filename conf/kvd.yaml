# Configuration of one kvd node. Every key is listed with its default, commented out. To change a key, uncomment
# its line and the line of its section (such as #limits:). Only node.data_dir is required.
# For three nodes on one machine, without root, use n1.yaml to n3.yaml in conf/ or /usr/share/kvd/conf.
#
# After a change, run kvd --config FILE --check-config and restart the node. For limits, log and trace.slow, a
# reload (SIGHUP) is enough. An environment variable KVD_<SECTION>_<KEY>, such as KVD_NODE_DATA_DIR, overrides
# this file. Sizes need a unit (B, KiB, MiB, GiB), and so do durations (us, ms, s, m, h).

# The node's identity. Name, region, zone and weight are copied to the cluster map when the node joins; later changes
# here do not affect the cluster. Use kvctl node zone and kvctl node weight instead.
node:
  # Holds the node's identity, data and addresses. Created if missing. Never share it or copy it to another node.
  data_dir: /var/lib/kvd
  # Display name; the cluster identifies nodes by their identity. Empty means the host name.
#  name: ""
  # Data centre. Each region has its own number of replicas. All nodes of a cluster have a region, or none has.
#  region: ""
  # Failure domain, such as a rack or an availability zone. The replicas of a key are spread across zones.
#  zone: ""
  # This node's share of the partitions relative to other nodes, 1 to 10000.
#  weight: 100

# Listen addresses. Port 0 picks a free port and keeps it across restarts; <data_dir>/addresses has the result.
#listen:
  # For clients and kvctl.
#  client: 127.0.0.1:7001
  # For other nodes. It is stored in the cluster map: after changing it, start the node once with kvd --moved.
#  peer: 127.0.0.1:7101
  # For the status page, /metrics, /healthz and /readyz. off disables them.
#  http: 127.0.0.1:7201
  # For Redis clients, such as 127.0.0.1:6379.
#  redis: off

# The Redis port.
#redis:
  # The bucket behind database 0. It is created on first use. Use the same value on every node.
#  bucket: redis
  # The name of the master for Sentinel clients. Use the same value on every node.
#  master_name: kvd
  # With false, the commands of a connection keep their order only on each key.
#  ordered: true
  # With true, patterns such as * always get keyspace notifications.
#  notify_wildcards: false
  # FLUSHALL also empties the buckets from 1 to below this number, whoever wrote to them.
#  flushall_databases: 1

# Addresses that others use to reach this node, if they differ from the listen addresses (0.0.0.0, port mapping,
# tunnel, proxy).
#advertise:
  # For clients and kvctl. Empty means listen.client.
#  client: ""
  # For other nodes. Empty means listen.peer.
#  peer: ""
  # For Sentinel clients. Empty means listen.redis, with the host of advertise.client in place of 0.0.0.0.
#  redis: ""

# How an empty node forms or joins a cluster by itself.
#join:
  # Peer addresses of the nodes to ask for admission, separated by commas.
#  seeds: ""
  # File containing a token from kvctl cluster token.
#  token_file: ""
  # Peer addresses of the nodes that form the cluster once all of them are reachable and empty. The same on every node.
#  initial_nodes: ""
  # Number of partitions of that cluster: a power of two, 16 to 4096.
#  initial_partitions: 1024
  # Its replication factor: 1, 3, 5 or 7. 0 means 3, or 1 with fewer than three nodes.
#  initial_replicas: 0
  # In place of that, the replicas of each region, like east=3,west=3. Empty means that default for each.
#  initial_regions: ""
  # Its name.
#  cluster_name: kvd
  # If set, the node forms that cluster only if this file exists. It deletes the file once it is a member.
#  initial_permit_file: ""
  # Join without a token or a commit, replacing a dead member of the same name and address; and admit nodes that do.
#  automatic: false

# Gives a new cluster an admin, and enables users from the start.
#auth:
  # The admin's name.
#  initial_admin: admin
  # File containing the password.
#  initial_password_file: ""

# With users enabled and without TLS, nodes on different machines must prove to each other that they are nodes.
#peer:
  # File containing a secret that all nodes share. Other users must have no access to it.
#  secret_file: ""

# Number of request threads; each owns a share of the partitions. 0 means 1 on up to 4 cores, otherwise half the
# cores, at most 16.
#shards: 0

# Addresses other than loopback require TLS (see below). Set this to true to allow plaintext on a trusted network.
#insecure: false

# TLS for client and peer connections. Set all three PEM files; docs/guide/deploying.md shows how to create them. The node
# reloads them when they change.
#tls:
  # CA certificate that signs the node and client certificates.
#  ca_file: ""
  # This node's certificate. It must list the addresses that clients use, and URI:kvd-node:NAME (node.name).
#  cert_file: ""
  # Private key. Other users must have no access to it.
#  key_file: ""
  # Require client certificates (mutual TLS). With false, anyone who can connect has full access.
#  client_auth: true
  # The same for the Redis port, where false lets clients log in with a password alone. Unless set, it follows client_auth.
#  redis_client_auth: true
  # required encrypts every connection. Two modes help to enable TLS on a running cluster (docs/guide/deploying.md);
  # both accept plaintext and TLS. offered connects to other nodes in plaintext, preferred with TLS.
#  mode: required
  # Serve listen.http with TLS too.
#  http: false

# Resource limits.
#limits:
  # Maximum number of client connections. Further ones get OVERLOADED, or are closed if TLS is on.
#  connections: 12000
  # Maximum number of requests in flight per connection. At the limit, the node stops reading from it.
#  inflight: 256
  # Maximum number of concurrent client operations per shard. Further ones get OVERLOADED.
#  operations: 4096
  # Maximum value size, up to 16MiB. Cluster-wide: this value applies when the cluster is formed; afterwards, change
  # it with kvctl config set.
#  value_size: 8MiB
  # Size above which a collection is split into pages, and the size of those pages. 0B keeps each one in one value.
#  collection_page_size: 16KiB
  # Total memory for connection buffers, waiting requests and links to other nodes.
#  memory: 256MiB
  # Maximum number of pending hints per shard and target node. Beyond it, anti-entropy repairs whole partitions when
  # the target returns.
#  hints: 1000000
  # Maximum bytes per second that hinted handoff, anti-entropy and partition moves send, and that they receive. The node
  # slows them further when client latency rises.
#  transfer_rate: 256MiB
  # Disk space to keep free. Below it, writes that need more space fail with NO_SPACE. 0B means 5% of the disk, at
  # most 1GiB.
#  disk_reserve: 0B
  # Time that requests in flight get to finish after SIGTERM.
#  drain: 10s

# The storage engine.
#storage:
  # Total memory for both caches and the write buffers. 0B means the cache sizes plus 8 times write_buffer_size.
#  memory: 0B
  # Size of the block cache.
#  cache_size: 128MiB
  # Size of the cache of recently used records; each takes about 170 bytes plus its key and value. 0B means an
  # eighth of the machine's memory, from 64MiB to 16GiB, and at most half of what storage.memory leaves. 1B disables
  # the cache.
#  record_cache_size: 0B
  # Lets a quorum request read one disk if the replicas agree. With false, each replica reads its own copy.
#  one_read: true
  # Size at which a write buffer (memtable) is flushed to a file, or sooner if storage.memory requires. Every write
  # and many reads search these buffers, so small ones that fit the CPU caches are faster.
#  write_buffer_size: 4MiB
  # lz4 or zstd, for the blocks of table files. zstd uses a third less disk space and twice the CPU during compaction.
#  compression: lz4
  # Compresses values of 4KiB or more in an encrypted store too. The files then show how well each value compresses.
#  compress_encrypted: false
  # File with the key that encrypts stored values: 64 hexadecimal digits, closed to other users. See docs/guide/encryption.md.
#  encryption_key_file: ""
  # Number of threads for clients' disk reads and scans. 0 means four for each core, from 8 to 64.
#  reader_threads: 0

# A delete leaves a tombstone, so that a replica that was down learns about it.
#deletes:
  # Tombstones are kept at least this long, and until all replicas are up and agree. Cluster-wide, like
  # limits.value_size. At 20m or less, a write that only one node acknowledged may be lost if that node leaves the
  # cluster right away.
#  keep: 4h
  # Keeps the pages of large collections after an unsafe recovery, until kvctl repair collections. Not for this file.
#  keep_pages: false

# The cluster clock, which orders writes and expires values.
#clock:
  # How far it runs ahead of the system clocks, after correcting clocks that were ahead. Cluster-wide, and set only
  # with kvctl config set; kvctl doctor shows the value.
#  offset: 0s

# Logs go to standard error, where the journal collects them.
#log:
  # Minimum log level: debug, info, warn or error.
#  level: info
  # logfmt or json.
#  format: logfmt

# The audit log: administrative acts, logins and denials (docs/reference/security.md).
#audit:
  # Directory, absolute or relative to node.data_dir. off disables the log.
#  dir: audit
  # Size at which a file is rotated.
#  file_size: 32MiB
  # Number of rotated files to keep.
#  keep: 4

# Request tracing.
#trace:
  # Requests that take at least this long are logged with their timeline. 0 logs every request.
#  slow: 100ms
  # host:port of a trace collector (OTLP over HTTP). Empty disables export.
#  collector: ""

# For tests only.
#test:
  # Shifts the node's clock by this many milliseconds.
#  wall_offset_ms: 0
  # Interval between anti-entropy comparisons of two nodes.
#  compare_interval: 60s
