#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Fails if a StatefulSet of this size would leave out a member of the cluster, or its rolling update would take a quorum away or
# could not finish.
# usage: check-replicas.sh NAME REPLICAS DOMAIN [ROLLING]      ROLLING false skips the second check
set -eu
name=$1 replicas=$2 domain=$3 rolling=${4:-true}

refuse() {
	echo "refused: $*" >&2
	exit 1
}

# Reads rows of nodes, and writes "ORDINAL NAME" from the highest ordinal down. A member that is not a pod gets -1.
pods() {
	grep -v '"state":"removed"' | sed -E 's/.*"name":"([^"]*)".*/-1 \1/; s/^-1 ('"$name"'-([0-9]+))$/\2 \1/' | sort -rn
}

members=$(kvctl node ls --output jsonl --timeout 10s) || {
	listed=$? resolved=0
	curl --silent --noproxy '*' --max-time 5 --output /dev/null "http://$name-$replicas.$domain:7201/healthz" || resolved=$?
	# 6: the name does not resolve
	[ "$resolved" -eq 6 ] ||
		refuse "cannot list the cluster's nodes, so $name-$replicas may still hold data; keep the number of replicas"
	[ "$listed,$rolling" != 9,true ] || refuse "cannot log in to check the quorums; put the password of admin into the Secret"
	# A rolling update would replace the highest pod, and wait forever for it to become ready without the others.
	[ "$rolling" != true ] ||
		refuse "no node serves, so a rolling update would stop at its first pod; upgrade with updateStrategy=OnDelete," \
			"delete all pods of $name, and then set updateStrategy=RollingUpdate again"
	exit 0
}

echo "$members" | pods | while read -r ordinal member; do
	[ "$ordinal" -lt "$replicas" ] ||
		refuse "$member still holds data; first run: kubectl exec $name-0 -- kvctl node drain $member"
done
[ "$rolling" = true ] || exit 0

# Kubernetes replaces the pods from the highest down. It waits for each, but does not look at the lower ones. So the pods below
# the lowest one that is down are safe, and a rollback can repair an upgrade that failed at its first pod.
down=$(echo "$members" | grep '"down":true' | pods | tail -n 1)
echo "$members" | grep -v '"down":true' | pods | while read -r ordinal member; do
	[ -z "$down" ] || [ "$ordinal" -ge "${down% *}" ] || continue
	answer=$(kvctl node ok-to-stop "$member" --timeout 10s 2>&1) && continue
	case $answer in
	*"no quorum"*) ;;
	*"could not start again"*) # with the old pod's files, which this upgrade may be replacing
		echo "warning: $answer" >&2
		continue
		;;
	esac
	refuse "$answer; repair that first, or upgrade with updateStrategy=OnDelete and delete only the pods that are down"
done
