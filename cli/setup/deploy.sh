#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Installs the files that kvctl setup wrote beside this script, over ssh, and starts their service.
#
#   deploy node HOST...            kvd.service. A node that is running only reloads its files
#   deploy restart HOST...         restarts the nodes in turn, each when the others have their quorums without it
#   deploy archiver URL HOST...    kvd-archive.service, with the AWS_ variables of this shell
#   deploy prometheus HOST...      the distribution's Prometheus, with kvd's alerts
#
# It succeeds when the service does its job, and waits WAIT seconds for that (default 300). An archiver keeps the settings and
# credentials that it is not given.
#
# The hosts need the packages kvd and kvctl. The login must be root, or allow sudo without a password. SSH replaces the command
# ssh, as in SSH='ssh -l root'. Without ssh, copy a folder and this script to the host, and run "sh deploy --here ROLE" in it.
set -eu
umask 077
WAIT=${WAIT:-300}
# Clients need a moment to connect and log in to a restarted node, before the next one goes.
RECONNECT_SECONDS=10
since=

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

# log UNIT: what it has written since it last started, and after $since.
log() {
	journalctl --quiet --output cat ${since:+--since "@$since"} \
		"_SYSTEMD_INVOCATION_ID=$(systemctl show --property InvocationID --value "$1")"
}

# count UNIT PATTERN
count() {
	log "$1" | grep -cE "$2" || true
}

# said UNIT PATTERN [TIMES]: more often than that.
said() {
	[ "$(count "$1" "$2")" -gt "${3:-0}" ]
}

# await UNIT COMMAND...: fails, and shows the log, if the service stops or the time passes before COMMAND succeeds.
await() {
	unit=$1 end=$(($(date +%s) + WAIT))
	shift
	while [ "$(systemctl is-active "$unit")" = active ]; do
		if "$@"; then return 0; fi
		[ "$(date +%s)" -lt $end ] || break
		sleep 1
	done
	journalctl --quiet --output cat --lines 8 --unit "$unit" >&2
	return 1
}

# node_setting KEY: of the section node in the installed file.
node_setting() {
	sed -nE "s/^([^#]*[ {,])?$1: *(\"([^\"]*)\"|'([^']*)'|([^ ,}]*)).*/\3\4\5/p" /etc/kvd/kvd.yaml | tr -d '\r' | head -n 1
}

# With root's contexts, whichever variables sudo has kept.
root_kvctl() {
	HOME=~root XDG_CONFIG_HOME='' kvctl "$@"
}

# The context becomes root's current one unless root has others.
add_context() {
	(cd admin && put root /etc/kvd/admin client.pem client.key)
	root_kvctl ctx add kvd-node --endpoints "$(cat admin/endpoints)" --ca-file /etc/kvd/ca.pem \
		--cert-file /etc/kvd/admin/client.pem --key-file /etc/kvd/admin/client.key \
		--cluster "$(node_setting cluster_name)"
}

start_node() {
	systemctl restart kvd 2>/dev/null && return
	journalctl --sync
	journalctl --quiet --output cat --lines 8 --unit kvd >&2
	fail "kvd does not start"
}

here_node() {
	keep storage.key /etc/kvd
	if [ ! -e /etc/kvd/storage.key ] && grep -s '^peer=' /var/lib/kvd/addresses | grep -qvx 'peer=127.0.0.1:7101'; then
		fail "this host has a node that was configured by hand, so nothing was changed"
	fi
	kvd --config kvd.yaml --check-config >/dev/null 2>check.log || fail "$(cat check.log)"
	cmp -s kvd.yaml /etc/kvd/kvd.yaml || cp -p /etc/kvd/kvd.yaml /etc/kvd/kvd.yaml.old
	# Only the first installation may form a cluster. A host that has its key has been installed before.
	if [ -e first-installation ] && [ ! -e /etc/kvd/storage.key ]; then
		[ -d /var/lib/kvd ] || install -d -o kvd -g kvd -m 700 /var/lib/kvd
		install -o kvd -g kvd -m 600 first-installation /var/lib/kvd
	fi
	# The package starts an empty node, whose store is not encrypted.
	[ -e /etc/kvd/storage.key ] || systemctl stop kvd
	put kvd /etc/kvd ca.pem node.pem node.key storage.key admin.password kvd.yaml
	[ ! -d admin ] || add_context
	store=$(node_setting data_dir)/store
	if [ -d "$store" ] && [ ! -e "$store/KEYRING" ]; then
		systemctl stop kvd
		(cd / && runuser -u kvd -- kvd --config /etc/kvd/kvd.yaml --encrypt >/dev/null)
	fi
	systemctl --quiet enable kvd
	# A start returns when the node serves, but a reload only sends a signal.
	if [ "$(systemctl is-active kvd)" != active ]; then
		start_node
		return
	fi
	since=$(date +%s) WAIT=10
	reloads=$(count kvd 'certificate\.(read|refused)') refusals=$(count kvd '(config|certificate)\.refused')
	systemctl reload-or-restart kvd
	# A higher log level hides the success, but not a refusal.
	await kvd said kvd 'certificate\.(read|refused)' "$reloads" 2>/dev/null || [ "$(systemctl is-active kvd)" = active ] ||
		fail "kvd has stopped; see journalctl -u kvd"
	! said kvd '(config|certificate)\.refused' "$refusals" || fail "$(log kvd | grep '\.refused' | tail -n 1)"
	! said kvd 'config\.waits' || echo "deploy: some changed settings apply only after deploy restart" >&2
}

# ask ARGUMENT...: runs kvctl until it succeeds, and leaves what it last said in $answer. Waiting does not fix a wrong name (2) or
# login (9).
ask() {
	end=$(($(date +%s) + WAIT))
	until answer=$(root_kvctl --context kvd-node "$@" 2>&1); do
		case $? in 2 | 9) return 1 ;; esac
		[ "$(date +%s)" -lt $end ] || return 1
		# After an interrupt this write fails, so no node is restarted when nobody waits for it any more.
		echo "waiting: $answer" >&2
		sleep 2
	done
}

here_restart() {
	[ -d /etc/kvd/admin ] || fail "kvctl has no login on this host; run kvctl setup --renew and deploy node first"
	if ! check=$(cd / && runuser -u kvd -- kvd --config /etc/kvd/kvd.yaml --check-config 2>&1) ||
		echo "$check" | grep -q -e '^kvd would not start' -e '^other nodes would refuse'; then
		fail "the node was not restarted: $check"
	fi
	cmp -s kvd.yaml /etc/kvd/kvd.yaml || echo "deploy: the host keeps its own kvd.yaml; deploy node would replace it" >&2
	name=$(node_setting name)
	if [ "$(systemctl is-active kvd)" = active ]; then
		ask node ok-to-stop "$name" || fail "the node was not restarted: $answer"
		echo "$answer" >&2
	fi
	start_node
	ask health --node "$name" || fail "the node has not come back: $answer"
}

# set_line NAME=VALUE: in merged.env. Only built-in commands see the value, which may be secret.
set_line() {
	found=
	while IFS= read -r old || [ -n "$old" ]; do
		[ "${old%%=*}" != "${1%%=*}" ] || old=$1 found=yes
		printf '%s\n' "$old"
	done <merged.env >next.env
	[ -n "$found" ] || printf '%s\n' "$1" >>next.env
	mv next.env merged.env
}

# Adds archive.env and given.env to the host's settings. A line of archive.env that was deployed before does not undo a change on
# the host. A session token belongs to its access key.
merge_settings() {
	cp /etc/kvd/archiver/deployed.env . 2>/dev/null ||
		echo 'ARCHIVE_FLAGS=--encryption-key-file /etc/kvd/archiver/archive.key' >deployed.env
	touch given.env
	grep '^[A-Za-z_0-9]*=' archive.env | while IFS= read -r line; do
		if ! printf '%s\n' "$line" | grep -qxFf deployed.env || ! grep -q "^${line%%=*}=" host.env; then
			printf '%s\n' "$line"
		fi
	done | cat - given.env >changes.env
	cp host.env merged.env
	if grep '^AWS_ACCESS_KEY_ID=' changes.env | grep -qvxFf host.env; then
		sed -i '/^AWS_SESSION_TOKEN=/d' merged.env
	fi
	while IFS= read -r line; do set_line "$line"; done <changes.env
}

# start_archiver SETTINGS
start_archiver() {
	install -m 600 "$1" /etc/kvd/archive.env.new
	mv /etc/kvd/archive.env.new /etc/kvd/archive.env
	systemctl restart kvd-archive
}

# An archiver asks for the lock only after it has logged in and written to the storage.
here_archiver_files() {
	keep archive.key /etc/kvd/archiver
	if [ -e /etc/kvd/archive.env ]; then cat /etc/kvd/archive.env; fi >host.env
	merge_settings
	put kvd-archive /etc/kvd/archiver ca.pem client.pem client.key archive.key
	systemctl --quiet enable kvd-archive
	start_archiver merged.env
	if ! await kvd-archive said kvd-archive 'archiving cluster|waiting as a spare'; then
		grep -q '^ARCHIVE_URL=.' host.env || fail "the archiver does not work"
		start_archiver host.env
		fail "the archiver does not work with these settings, so it has its earlier ones again"
	fi
	install -m 600 archive.env /etc/kvd/archiver/deployed.env
}

here_archiver_mark() {
	await kvd-archive said kvd-archive 'a mark is stored' ||
		fail "no mark is stored yet. If a large base is being copied, leave the service running and watch kvctl status"
}

here_archiver() {
	here_archiver_files
	here_archiver_mark
}

# scrapes SINCE: Prometheus has scraped a node after that time.
scrapes() {
	promtool query instant "${PROMETHEUS_URL:-http://localhost:9090}" "timestamp(kvd_map_epoch) > $1" 2>/dev/null | grep -q '=>'
}

install_prometheus() {
	if command -v apt-get >/dev/null; then
		DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends prometheus
	else
		command -v dnf >/dev/null && dnf install -qy /usr/bin/prometheus
	fi
}

here_prometheus() {
	config=/etc/prometheus/prometheus.yml
	if [ ! -e $config ]; then
		if ! install_prometheus || [ ! -e $config ]; then
			fail "cannot install Prometheus; install it as prometheus.service, with promtool, the group prometheus and $config"
		fi
		cat prometheus.yml >$config
	fi
	cp /usr/share/kvd/prometheus/kvd.rules.yml .
	put prometheus /etc/prometheus/kvd ca.pem client.pem client.key targets.json kvd.rules.yml prometheus.yml
	grep -q /etc/prometheus/kvd/ $config ||
		fail "$config was left as it is; add the job and the rules from /etc/prometheus/kvd/prometheus.yml to it"
	promtool check config $config >check.log 2>&1 || fail "$(cat check.log)"
	systemctl reload-or-restart prometheus
	await prometheus scrapes "$(date +%s)" ||
		fail "Prometheus scrapes no node; see its page of targets, or set PROMETHEUS_URL if it is not at localhost:9090"
}

# send STEP FOLDER HOST
send() {
	[ -d "$2" ] || fail "there is no $2; kvctl setup --add writes the files of a new host"
	# shellcheck disable=SC2016 # the host expands these
	remote='d=$(mktemp -d) && cd "$d" && tar -xf - && $([ "$(id -u)" = 0 ] || echo sudo -n)'
	url=$(printf %s "${PROMETHEUS_URL:-}" | sed "s/'/'\\\\''/g")
	remote="$remote env WAIT=$WAIT PROMETHEUS_URL='$url' sh deploy --here $1"
	# shellcheck disable=SC2016,SC2086 # SSH may have options
	tar -cf - -C "$site" deploy -C "$2" . | ${SSH:-ssh} "$3" "$remote"'; code=$?; rm -rf "$d"; exit $code' ||
		fail "$3 failed; fix that and run the command again"
	case $1 in
	archiver_files) ;;
	restart) echo "$3: the node has restarted, and is ready" ;;
	archiver_mark) echo "$3: the archiver is installed, and a mark is stored" ;;
	*) echo "$3: the $1 is installed" ;;
	esac
}

usage() {
	echo "usage: deploy node HOST... | deploy restart HOST... | deploy archiver URL HOST... | deploy prometheus HOST..." >&2
	exit 2
}

[ $# -ge 2 ] || usage
case $WAIT in *[!0-9]*) fail "WAIT must be a number of seconds" ;; esac
site=$(cd "$(dirname "$0")" && pwd)
role=$1
shift
case $role in
--here)
	{ command -v kvd && command -v kvctl; } >/dev/null || fail "install the packages kvd and kvctl, or the tarball, on this host first"
	"here_$1"
	;;
node)
	for host; do
		send node "$site/nodes/$host" "$host"
		rm -f "$site/nodes/$host/first-installation"
	done
	;;
restart)
	pause=0
	for host; do
		sleep $pause
		send restart "$site/nodes/$host" "$host"
		pause=$RECONNECT_SECONDS
	done
	;;
archiver)
	case $#:$1 in 1:*) usage ;; *:s3://* | *:file://*) ;; *) usage ;; esac
	copy=$(mktemp -d)
	trap 'rm -rf "$copy"' EXIT
	cp "$site"/clients/archiver/* "$copy"
	{
		printf 'ARCHIVE_URL=%s\n' "$1"
		env | grep -E '^(AWS|KVCTL_S3)_[A-Z0-9_]*=.' || true
	} >"$copy/given.env"
	shift
	# Until all have restarted, one with the earlier URL may hold the lock.
	for host; do send archiver_files "$copy" "$host"; done
	for host; do send archiver_mark "$copy" "$host"; done
	;;
prometheus)
	for host; do send prometheus "$site/clients/prometheus" "$host"; done
	;;
*)
	usage
	;;
esac
