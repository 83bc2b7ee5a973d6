#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Delays a node's SIGTERM for a moment, and then until every partition keeps a quorum without it.
# usage: pre-stop.sh URL SECONDS
set -eu
# Meanwhile a Service that follows readiness drops this pod; one with publishNotReadyAddresses keeps it until it is gone. Clients
# also reconnect to the pod that was replaced before this one, for which older releases of Kubernetes leave no time.
sleep 13
end=$(($(date +%s) + $2))
while [ "$(date +%s)" -lt "$end" ]; do
	# The certificate does not name the loopback address. Only a node that answers "not yet" is worth waiting for.
	answer=$(curl --silent --insecure --noproxy '*' --max-time 5 --write-out '%{http_code}' "$1") || exit 0
	case $answer in
	*"no quorum"*503) ;;
	*"could not start again"*) exit 0 ;; # waiting does not change the files
	*503) ;;
	*) exit 0 ;;
	esac
	sleep 1
done
