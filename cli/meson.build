# SPDX-License-Identifier: Apache-2.0
# What can be tested without a cluster is a library; kvctl is that and main.
cli_lib = static_library('cli',
  'args.c', 'backup_cover.c', 'bench_mix.c', 'bench_tally.c', 'bench_worker.c', 'change.c', 'checkup.c', 'cmd_backup.c', 'cmd_bench.c', 'cmd_change.c',
  'cmd_cluster.c', 'cmd_config.c', 'cmd_ctx.c', 'cmd_data.c', 'cmd_dev.c', 'cmd_dev_change.c', 'cmd_doctor.c',
  'cmd_explain.c', 'cmd_export.c', 'cmd_health.c', 'cmd_ledger.c', 'cmd_load.c', 'cmd_lock.c', 'cmd_move.c', 'cmd_restore.c',
  'cmd_status.c', 'cmd_top.c', 'cmd_trace.c', 'cmd_update.c', 'cmd_upgrade.c', 'commands.c', 'complete.c', 'completion.c',
  'context.c', 'ctl.c',
  'dev.c', 'dev_node.c', 'doctor.c', 'doctor_cluster.c', 'doctor_node.c', 'each_node.c', 'editor.c', 'explain.c', 'flags.c', 'help.c', 'history_file.c',
  'hold.c', 'interrupt.c', 'job.c', 'job_guard.c',
  'json.c', 'json_text.c', 'man.c', 'names.c', 'output.c', 'progress.c', 'receipt.c', 'repair_sum.c', 'run.c',
  'rows.c', 'rows_input.c', 'rows_json.c', 'rows_reader.c', 'rows_table.c',
  'scan_options.c',
  'session_file.c', 'shell.c', 'survey.c', 'survey_health.c', 'text.c', 'trace.c', 'user_dir.c', 'words.c',
  'cmd_verify.c', 'verify_end.c', 'verify_example.c', 'verify_load.c', 'verify_plan.c', 'verify_report.c',
  'verify_request.c', 'verify_value.c', 'write.c', 'zipf.c',
  include_directories: root_inc, dependencies: [base_dep, client_dep, verify_dep, event_dep, jansson_dep, csv_dep, zlib_dep, smartcols_dep, yaml_tree_dep, edit_dep, threads_dep, math_dep])
cli_dep = declare_dependency(link_with: cli_lib,
  dependencies: [base_dep, client_dep, verify_dep, event_dep, jansson_dep, csv_dep, zlib_dep, smartcols_dep, yaml_tree_dep, edit_dep, threads_dep, math_dep])

kvctl = executable('kvctl', 'main.c', dependencies: cli_dep, include_directories: root_inc, install: true)
