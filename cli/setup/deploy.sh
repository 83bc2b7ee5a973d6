#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Installs the files that kvctl setup wrote beside this script, over ssh, and starts their service.
#
#   deploy node HOST...            kvd.service. A node that is running only reloads its files
#   deploy archiver URL HOST...    kvd-archive.service, with the AWS_ variables of this shell
#   deploy prometheus HOST...      Debian's Prometheus, with kvd's alerts
#
# The hosts need the packages kvd and kvctl. The login must be root, or allow sudo without a password. SSH replaces the command
# ssh, as in SSH='ssh -l root'. Without ssh, copy a folder and this script to the host, and run "sh deploy --here ROLE" in it.
set -eu
umask 077

fail() {
	echo "deploy: $*" >&2
	exit 1
}

# put GROUP DIRECTORY FILE...: root owns the files, and the service reads them through its group.
put() {
	group=$1 to=$2
	shift 2
	[ -d "$to" ] || install -d -m 755 "$to"
	for file; do
		install -g "$group" -m 640 "$file" "$to/$file.new"
		mv "$to/$file.new" "$to/$file"
	done
}

# keep FILE DIRECTORY: stored data may depend on the key that is there.
keep() {
	[ ! -e "$2/$1" ] || cmp -s "$1" "$2/$1" ||
		fail "$2/$1 is another key, so nothing was changed; move it away only if no data needs it"
}

here_node() {
	keep storage.key /etc/kvd
	if [ ! -e /etc/kvd/storage.key ] && grep -s '^peer=' /var/lib/kvd/addresses | grep -qvx 'peer=127.0.0.1:7101'; then
		fail "this host has a node that was configured by hand, so nothing was changed"
	fi
	kvd --config kvd.yaml --check-config >/dev/null 2>check.log || fail "$(cat check.log)"
	cmp -s kvd.yaml /etc/kvd/kvd.yaml || cp -p /etc/kvd/kvd.yaml /etc/kvd/kvd.yaml.old
	put kvd /etc/kvd ca.pem node.pem node.key storage.key admin.password kvd.yaml
	# The package starts an empty node, whose store is not encrypted.
	if [ -d /var/lib/kvd/store ] && [ ! -e /var/lib/kvd/store/KEYRING ]; then
		systemctl stop kvd
		(cd / && runuser -u kvd -- kvd --config /etc/kvd/kvd.yaml --encrypt >/dev/null)
	fi
	systemctl --quiet enable kvd
	systemctl reload-or-restart kvd
}

here_archiver() {
	keep archive.key /etc/kvd/archiver
	put kvd-archive /etc/kvd/archiver ca.pem client.pem client.key archive.key
	install -m 600 archive.env /etc/kvd/archive.env
	systemctl --quiet enable kvd-archive
	systemctl restart kvd-archive
}

here_prometheus() {
	config=/etc/prometheus/prometheus.yml
	if [ ! -e $config ]; then
		DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends prometheus
		cat prometheus.yml >$config
	fi
	cp /usr/share/kvd/prometheus/kvd.rules.yml .
	put prometheus /etc/prometheus/kvd ca.pem client.pem client.key targets.json kvd.rules.yml prometheus.yml
	grep -q /etc/prometheus/kvd/ $config ||
		fail "$config was left as it is; add the job and the rules from /etc/prometheus/kvd/prometheus.yml to it"
	systemctl reload-or-restart prometheus
}

# send ROLE FOLDER HOST
send() {
	[ -d "$2" ] || fail "there is no $2; kvctl setup --add writes the files of a new host"
	# shellcheck disable=SC2016 # the host expands these
	remote='d=$(mktemp -d) && cd "$d" && tar -xf - && $([ "$(id -u)" = 0 ] || echo sudo -n) sh deploy --here '$1
	# shellcheck disable=SC2016,SC2086 # SSH may have options
	tar -cf - -C "$site" deploy -C "$2" . | ${SSH:-ssh} "$3" "$remote"'; code=$?; rm -rf "$d"; exit $code' ||
		fail "$3 failed; fix that and run the command again"
	echo "$3: the $1 is installed"
}

usage() {
	echo "usage: deploy node HOST... | deploy archiver URL HOST... | deploy prometheus HOST..." >&2
	exit 2
}

[ $# -ge 2 ] || usage
site=$(cd "$(dirname "$0")" && pwd)
role=$1
shift
case $role in
--here)
	command -v kvd >/dev/null || fail "install the packages kvd and kvctl on this host first"
	"here_$1"
	;;
node)
	for host; do send node "$site/nodes/$host" "$host"; done
	;;
archiver)
	case $#:$1 in 1:*) usage ;; *:s3://* | *:file://*) ;; *) usage ;; esac
	copy=$(mktemp -d)
	trap 'rm -rf "$copy"' EXIT
	cp "$site"/clients/archiver/* "$copy"
	{
		printf 'ARCHIVE_URL=%s\n' "$1"
		env | grep '^AWS_' || true
	} >>"$copy/archive.env"
	shift
	for host; do send archiver "$copy" "$host"; done
	;;
prometheus)
	for host; do send prometheus "$site/clients/prometheus" "$host"; done
	;;
*)
	usage
	;;
esac
