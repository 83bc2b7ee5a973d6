# SPDX-License-Identifier: Apache-2.0
cli_sources += files(
  'collection_text.c',
  'interrupt.c',
  'json.c',
  'json_text.c',
  'numeral.c',
  'rows.c',
  'rows_input.c',
  'rows_json.c',
  'rows_reader.c',
  'rows_table.c',
  'terminal.c',
  'text.c',
  'timestamp.c',
  'user_dir.c',
  'words.c',
)
