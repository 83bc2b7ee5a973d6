# SPDX-License-Identifier: Apache-2.0
# Three nodes on one machine, with users and without TLS; see docs/guide/containers.md.
name: kvd

x-container: &container
  image: ${KVD_IMAGE:-localhost/kvd:latest}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  depends_on:
    secrets: {condition: service_completed_successfully}
  restart: unless-stopped
  stop_grace_period: 90s
  mem_limit: 1g
  environment:
    KVD_JOIN_INITIAL_NODES: kvd1:7101,kvd2:7101,kvd3:7101
    KVD_JOIN_AUTOMATIC: "true"
    KVD_AUTH_INITIAL_PASSWORD_FILE: /run/kvd/admin-password
    KVD_PEER_SECRET_FILE: /run/kvd/peer-secret
    KVD_INSECURE: "true"
    KVD_LISTEN_REDIS: 0.0.0.0:6379
    KVD_LISTEN_HTTP: 0.0.0.0:7201
    KVCTL_USER: admin
    KVCTL_PASSWORD_FILE: /run/kvd/admin-password
    KVCTL_INSECURE: "true"
  healthcheck:
    test: [CMD, curl, -fsS, "http://127.0.0.1:7201/readyz"]
    interval: 5s
    start_period: 60s

services:
  # Creates the admin's password and the nodes' shared secret at the first start.
  secrets:
    <<: *container
    network_mode: none
    volumes: ["secrets:/var/lib/kvd"]
    command:
      - sh
      - -ec
      - |
        umask 077
        cd /var/lib/kvd
        for file in admin-password peer-secret; do
          [ -s "$$file" ] || head -c 32 /dev/urandom | xxd -p -c 32 >"$$file"
        done
  kvd1:
    <<: *node
    hostname: kvd1
    ports: ["127.0.0.1:6379:6379", "127.0.0.1:7201:7201"]
    volumes: ["kvd1:/var/lib/kvd", "secrets:/run/kvd:ro"]
  kvd2:
    <<: *node
    hostname: kvd2
    ports: ["127.0.0.1:6380:6379"]
    volumes: ["kvd2:/var/lib/kvd", "secrets:/run/kvd:ro"]
  kvd3:
    <<: *node
    hostname: kvd3
    ports: ["127.0.0.1:6381:6379"]
    volumes: ["kvd3:/var/lib/kvd", "secrets:/run/kvd:ro"]

volumes: {secrets: {}, kvd1: {}, kvd2: {}, kvd3: {}}
