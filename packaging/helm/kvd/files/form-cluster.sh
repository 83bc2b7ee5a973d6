#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Forms the cluster once every pod has said that it is empty. Does nothing if one has a cluster, from volumes that were kept.
# usage: form-cluster.sh 'URL...' ARGUMENT...      each pod's /readyz, and the arguments of kvctl cluster init
set -eu
urls=$1
shift
while :; do
	silent=
	for url in $urls; do
		case $(curl --silent --noproxy '*' --max-time 5 ${KVCTL_CA_FILE:+--cacert "$KVCTL_CA_FILE"} "$url" || true) in
		'the node is not in a cluster'*) ;;
		'the node is shutting down'*) silent=$url ;;
		ready* | 'the node '*)
			echo "the cluster exists already"
			exit 0
			;;
		*) silent=$url ;;
		esac
	done
	if [ -n "$silent" ]; then
		echo "waiting for $silent" >&2
	elif kvctl cluster init "$@"; then
		exit 0
	fi
	sleep 2
done
