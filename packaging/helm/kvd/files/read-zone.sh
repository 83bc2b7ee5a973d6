#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Writes the zone of a Kubernetes Node to a file, which stays empty if the Node has none.
# usage: read-zone.sh NODE FILE
set -eu
host=$KUBERNETES_SERVICE_HOST
case $host in
*:*) host="[$host]" ;;
esac
node=$(echo "Authorization: Bearer $(cat /run/kubernetes/token)" |
	curl --fail --silent --show-error --max-time 30 --cacert /run/kubernetes/ca.crt --header @- \
		"https://$host:$KUBERNETES_SERVICE_PORT/api/v1/nodes/$1?pretty=true")
echo "$node" | sed -nE 's,^ *"topology.kubernetes.io/zone": "([^"]*)".*,\1,p' | head -n 1 >"$2"
