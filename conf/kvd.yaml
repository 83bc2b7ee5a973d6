# One node of a kvd cluster. Every key is here, as a comment with its default: to change one, take the # away from its line and
# from that of its section (#limits:). Only node.data_dir has no default.
#
# After a change: kvd --config FILE --check-config, then restart the node; for limits, log and trace.slow a reload (SIGHUP) will do.
# KVD_<SECTION>_<KEY> in the environment comes before
# the file (KVD_NODE_DATA_DIR). Sizes have a unit (B, KiB, MiB, GiB), durations too (us, ms, s, m, h).

# Who this node is. Name, zone and weight are put into the cluster map when the node joins: a later change here does not reach the cluster.
node:
  # Identity, data and addresses of the node. Made if it is missing; never shared, never copied to another node.
  data_dir: /var/lib/kvd
  # How people call it. The cluster tells nodes apart by their identity. Empty: the host's name.
#  name: ""
  # Failure domain: a rack, a power line, a zone. The replicas of a key are spread over zones.
#  zone: ""
  # Share of the partitions, relative to the other nodes. 1 to 10000
#  weight: 100

# Where it listens. Port 0: any free port, kept over restarts; the real ones are in <data_dir>/addresses.
#listen:
  # For clients and kvctl.
#  client: 127.0.0.1:7001
  # For the other nodes. The cluster map names it, so it stays as it is once the node is in a cluster (kvd --moved tells of a new one).
#  peer: 127.0.0.1:7101
  # For browsers and Prometheus: the status page, /metrics, /healthz, /readyz. off: none.
#  http: 127.0.0.1:7201

# What others are told to dial, if that differs from where the node listens: behind a port mapping, a tunnel, a proxy.
#advertise:
  # By clients and kvctl. Empty: listen.client
#  client: ""
  # By the other nodes. Empty: listen.peer
#  peer: ""

# How an empty node becomes part of a cluster by itself. A node that is in a cluster does not need these keys.
#join:
  # Peer addresses of nodes, separated by commas: who is asked to admit this one.
#  seeds: ""
  # File, readable by its owner only, with the token that kvctl cluster token printed.
#  token_file: ""

# Threads that serve requests, each with its part of the partitions. 0: 1 on up to 4 cores, else half of them, at most 16
#shards: 0

# Addresses other than loopback are refused unless connections are encrypted (tls below) or this says that the network is trusted.
#insecure: false

# Encrypts connections of clients and between nodes. All three files, PEM; docs/operating.md makes them. Read again on SIGHUP.
#tls:
  # Certificate of the CA that signs those of the nodes and clients.
#  ca_file: ""
  # This node's: for the addresses that clients dial, and for URI:kvd-node:NAME, its node.name.
#  cert_file: ""
  # Its key, readable by its owner only.
#  key_file: ""
  # Clients have to show a certificate, too. false: whoever reaches the node can read and change everything.
#  client_auth: true
  # required: every connection is encrypted. Others are steps in which a running cluster gets certificates (docs/operating.md): offered takes
  # both kinds and dials nodes without, preferred takes both and dials encrypted.
#  mode: required

# What is refused, or waits, when there is too much of it.
#limits:
  # Connections of clients. Further ones are told OVERLOADED, or with tls just closed.
#  connections: 12000
  # Requests that one connection may have unanswered; beyond them it is not read.
#  inflight: 256
  # Client operations that one shard works on at once. Further ones are told OVERLOADED.
#  operations: 4096
  # Largest value. Up to 16MiB. Cluster-wide: counts when the cluster is formed, later kvctl config set changes it on all nodes.
#  value_size: 1MiB
  # Buffers of all connections together.
#  memory: 256MiB
  # Changes that a shard notes for each node that misses them. Beyond them whole partitions are compared once the node is back.
#  hints: 1000000
  # So much of the disk stays free: with less, new values are refused with NO_SPACE. 0B: a twentieth of the disk, at most 1GiB
#  disk_reserve: 0B
  # How long running requests may take to finish after SIGTERM.
#  drain: 10s

# The store on disk.
#storage:
  # Bounds both caches and the writes kept in memory together. 0B: their sizes and eight times write_buffer_size.
#  memory: 0B
  # Cache of data blocks.
#  cache_size: 128MiB
  # Records that were asked for or written lately, some 170 bytes each beside key and value: requests for them do not ask the
  # storage engine. 0B: an eighth of the machine's memory, from 64MiB to 16GiB, or half of what memory leaves if that is less;
  # 1B: none.
#  record_cache_size: 0B
  # Writes kept in memory before they become a file; sooner where memory asks for it. Small ones stay in the processor's
  # caches: each write and many reads search them.
#  write_buffer_size: 4MiB
  # lz4 or zstd: zstd takes a third less room on disk, and twice the CPU when files are merged.
#  compression: lz4
  # Threads for reads that memory cannot answer, and for scans.
#  reader_threads: 2

# What is deleted is kept for a while: a replica that was away has to hear of it.
#deletes:
  # At least so long, and until all replicas are up and agree. Cluster-wide, like limits.value_size. Below 15m what one node
  # alone has acknowledged may come too late when that node leaves the cluster at once.
#  keep: 4h

# The cluster's clock, which orders writes and expires values.
#clock:
  # How far it runs ahead of the machines' clocks, after clocks that were ahead have been corrected. Cluster-wide, and set
  # only with kvctl config set; kvctl doctor gives the value.
#  offset: 0s

# To standard error, where the journal takes it.
#log:
  # Least important lines to write: debug, info, warn or error.
#  level: info
  # logfmt or json.
#  format: logfmt

# What requests took their time for.
#trace:
  # Requests that took as long are logged with all that happened. 0: every one is.
#  slow: 100ms
  # host:port of a collector of traces (OTLP over HTTP). Empty: none.
#  collector: ""

# For tests only.
#test:
  # Shifts the node's clock by so many milliseconds.
#  wall_offset_ms: 0
  # How often two nodes compare what they share.
#  compare_interval: 60s
