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
        # Together they are the phase plain and "scripts/test rest".
        command:
          - .ci/run
          - scripts/test browser libraries embed
    env:
      KV_EXPECTED_SKIPS: .ci/expected-skips
    container:
      image: debian:12
      # The tests make namespaces and mounts, keep their nodes' files in memory, and need orphans to be reaped.
      options: --privileged --init --shm-size 8g
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git libatomic1
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the phase compat builds the released commits
      - uses: actions/setup-node@v5
        with:
          node-version: 26 # for the phase libraries
      - run: git config --global --add safe.directory "$PWD"
      - run: ${{ matrix.command }}
