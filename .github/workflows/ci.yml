# SPDX-License-Identifier: Apache-2.0
name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        command:
          - .ci/run
          - scripts/test slow mixed
          - scripts/test analyze
          - scripts/test browser libraries embed
          - scripts/test compat cost compare
          - scripts/test mutants
          - scripts/test fuzz
          - scripts/test package
    env:
      KV_EXPECTED_SKIPS: .ci/expected-skips
    container:
      image: debian:12
      # The tests make namespaces and mounts, keep their nodes' files in memory, and need orphans to be reaped.
      options: --privileged --init --shm-size 8g
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates git libatomic1
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the phases compat, cost and compare build the last release
      - uses: mamba-org/setup-micromamba@v3 # for GCC 16 and Valkey, which Debian 12 lacks
        with:
          init-shell: none
      - uses: actions/setup-node@v5
        with:
          node-version: 26 # for the phase libraries
      - run: micromamba create -y -p /opt/cmake --override-channels -c conda-forge cmake=4.4 && ln -s /opt/cmake/bin/cmake /usr/local/bin
      - run: git config --global --add safe.directory "$PWD"
      - run: ${{ matrix.command }}
