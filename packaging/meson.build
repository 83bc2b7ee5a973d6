# SPDX-License-Identifier: Apache-2.0
# What a packaged node has beside the programs: its unit, its user, its configuration.
if get_option('systemd')
  prefix_dir = get_option('prefix')
  foreach unit : ['kvd.service', 'kvd-archive.service']
    configure_file(input: 'systemd' / unit + '.in', output: unit,
      configuration: {'bindir': prefix_dir / get_option('bindir')},
      install: true, install_dir: '/lib/systemd/system')
  endforeach
  install_data('../conf/archive.env', install_dir: get_option('sysconfdir') / 'kvd', install_mode: 'rw-------')
  install_data('sysusers/kvd.conf', install_dir: '/usr/lib/sysusers.d')
  install_data('../conf/grafana/kvd.json', install_dir: get_option('datadir') / 'kvd/grafana')
  install_data('../conf/prometheus/kvd.rules.yml', install_dir: get_option('datadir') / 'kvd/prometheus')
  install_data('../conf/n1.yaml', '../conf/n2.yaml', '../conf/n3.yaml', install_dir: get_option('datadir') / 'kvd/conf')
  install_data('../conf/kvd.yaml', install_dir: get_option('sysconfdir') / 'kvd')
endif
