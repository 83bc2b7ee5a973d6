#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Creates the users that the chart's other parts log in as. It can run again, and leaves existing passwords alone.
# usage: add-users.sh USER:ROLE...
set -eu
until users=$(kvctl user ls --output raw); do
	sleep 2
done
for pair in "$@"; do
	user=${pair%:*}
	echo "$users" | grep -qx "$user" ||
		kvctl user add "$user" --new-password-file "/etc/kvd/auth/$user-password"
	kvctl user grant "$user" "${pair#*:}"
done
