# SPDX-License-Identifier: Apache-2.0
cli_sources += files(
  'bench_mix.c',
  'bench_tally.c',
  'bench_worker.c',
  'cmd_bench.c',
  'zipf.c',
)
