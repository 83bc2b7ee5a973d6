# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'exporter.c',
  'http.c',
  'http_gate.c',
  'insight.c',
  'metrics.c',
  'metrics_parts.c',
  'otlp.c',
  'otlp_reply.c',
  'overview.c',
  'overview_json.c',
  'readiness.c',
  'status.c',
  'status_health.c',
  'status_json.c',
  'trend.c',
)
http_request_sources += files(
  'http_request.c',
)

# The status page, put together from its parts.
page_data = custom_target('page_data.h', output: 'page_data.h',
  input: ['page/page.html', 'page/page.css', 'page/words.js', 'page/chart.js', 'page/map.js', 'page/timeline.js',
    'page/overview.js', 'page/page.js'],
  command: [import('python').find_installation(), '-B', files('page/embed.py'), '@OUTPUT@', '@INPUT@'])
