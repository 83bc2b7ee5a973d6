# SPDX-License-Identifier: Apache-2.0
name: Release files
on:
  push:
    tags: ['v*']
permissions:
  contents: read
jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: debian:12
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates git
      - uses: actions/checkout@v5
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$PWD"
      - run: scripts/package --portable
      - uses: actions/upload-artifact@v7
        with:
          name: kvd-${{ github.ref_name }}
          path: |
            build-package/*.deb
            build-package/*.tar.gz*
