# SPDX-License-Identifier: Apache-2.0
# The manual as a site; scripts/manual builds it.
site_name: kvd
site_dir: build-manual
strict: true
use_directory_urls: false # so that links work without a web server
# The themes of MkDocs need a web server for their search, and Debian 12 packages the one with a sidebar without its scripts.
theme:
  name: null
  custom_dir: docs/site/theme
  include_search_page: true
  search_index_only: true
hooks:
  - docs/site/hooks.py
markdown_extensions:
  - sane_lists
  - toc:
      permalink: '#'
nav:
  - Start here:
      - README.md
      - guide/getting-started.md
      - guide/concepts.md
  - Build an application:
      - guide/redis.md
      - guide/client-api.md
      - guide/buckets.md
      - guide/transactions.md
      - guide/availability.md
      - guide/loading.md
      - guide/collections.md
      - guide/scans.md
      - guide/watch.md
      - guide/recipes.md
  - Run a cluster:
      - guide/production.md
      - guide/containers.md
      - guide/deploying.md
      - guide/monitoring.md
      - guide/archive.md
      - guide/backups.md
      - guide/membership.md
      - guide/regions.md
      - guide/security.md
      - guide/encryption.md
      - guide/upgrading.md
      - guide/troubleshooting.md
      - guide/recovery.md
  - What to expect:
      - reference/guarantees.md
      - reference/levels.md
      - reference/limits.md
      - reference/benchmarks.md
      - reference/comparison.md
      - reference/glossary.md
  - Client reference:
      - reference/kvctl.md
      - reference/commands.md
      - reference/file-formats.md
      - reference/redis-source.md
      - reference/transactions.md
      - reference/redis.md
      - reference/collections.md
      - reference/large-collections.md
      - reference/scripts.md
      - reference/client-library.md
      - reference/retry-rules.md
      - reference/recipes.md
      - reference/protocol.md
      - reference/overload.md
      - reference/distance.md
  - Operator reference:
      - reference/configuration.md
      - reference/setup.md
      - reference/chart.md
      - reference/security.md
      - reference/upgrade-notes.md
      - reference/restores.md
      - reference/archive.md
      - reference/http.md
      - reference/metrics.md
      - reference/alerts.md
      - reference/logging.md
      - reference/tracing.md
      - reference/clients.md
  - How kvd works:
      - internals/replication.md
      - internals/consistency.md
      - internals/paxos.md
      - internals/retries.md
      - internals/slow-nodes.md
      - internals/eventual.md
      - internals/held-writes.md
      - internals/tombstones.md
      - internals/moves.md
      - internals/one-read.md
      - internals/scans.md
      - internals/watches.md
      - internals/transactions.md
      - internals/collection-pages.md
      - internals/archive-marks.md
  - Internals:
      - internals/architecture.md
      - internals/storage-format.md
      - internals/collection-tree.md
      - internals/performance.md
      - internals/testing.md
  - Design decisions:
      - decisions/README.md
      - decisions/registers.md
      - decisions/eventual.md
      - decisions/transactions.md
      - decisions/redis.md
      - decisions/collections.md
      - decisions/membership.md
      - decisions/regions.md
      - decisions/storage.md
      - decisions/backups.md
      - decisions/network.md
      - decisions/operations.md
