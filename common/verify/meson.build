# What judges answers: histories and checkers, for the simulator, for real processes and for `kvctl verify`.
verify_lib = static_library('verify',
  'check_agree.c', 'check_bounded.c', 'check_durable.c', 'check_fence.c', 'check_gone.c', 'check_honest.c',
  'check_kept.c', 'check_linear.c', 'check_once.c', 'check_session.c', 'check_version.c', 'content.c', 'history.c', 'model.c',
  'check_serial.c', 'check_range.c', 'check_watch.c', 'precedence.c', 'serial.c', 'serial_plan.c', 'watch_log.c',
  'replicas.c', 'resolve.c', 'shorten.c', 'verify.c', 'writes.c',
  include_directories: root_inc, dependencies: base_dep)
verify_dep = declare_dependency(link_with: verify_lib, dependencies: base_dep)
