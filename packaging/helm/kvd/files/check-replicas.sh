#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Fails if a StatefulSet of this size would leave out a member of the cluster.
# usage: check-replicas.sh NAME REPLICAS DOMAIN
set -eu
if ! members=$(kvctl node ls --output jsonl --timeout 10s); then
	# An upgrade must be able to repair a cluster that is down, unless it also removes a pod.
	status=0
	curl --silent --noproxy '*' --max-time 5 --output /dev/null "http://$1-$2.$3:7201/healthz" || status=$?
	[ "$status" -ne 6 ] || exit 0 # the name does not resolve
	echo "refused: cannot list the cluster's nodes, so $1-$2 may still hold data; keep the number of replicas" >&2
	exit 1
fi
status=0
for member in $(echo "$members" | grep -v '"state":"removed"' | sed -E 's/.*"name":"([^"]*)".*/\1/'); do
	ordinal=${member#"$1"-}
	case $ordinal in
	'' | *[!0-9]*) continue ;;
	esac
	if [ "$ordinal" -ge "$2" ]; then
		echo "refused: $member still holds data; first run: kubectl exec $1-0 -- kvctl node drain $member" >&2
		status=1
	fi
done
exit "$status"
