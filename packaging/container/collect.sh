#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copies the image's programs and their libraries from this Debian into DIR. Each package that contributes a file also
# leaves its copyright notice, and its dpkg record for vulnerability scanners.
#
# usage: collect.sh DIR
set -eu
image=$1
# curl brings libcurl, which kvctl loads for S3.
programs="/usr/bin/kvd /usr/bin/kvctl /usr/libexec/kvd/kvd-script /usr/bin/tini /usr/bin/curl /usr/bin/busybox"

for folder in bin lib lib64; do
	mkdir -p "$image/usr/$folder"
	ln -s "usr/$folder" "$image/$folder"
done
mkdir -p "$image/dev" "$image/proc" "$image/sys" "$image/run" "$image/var/lib/dpkg"
# Any user can create its data directory in a new volume, which inherits this mode.
mkdir -m 1777 "$image/tmp" "$image/var/lib/kvd"

# shellcheck disable=SC2086 # one word a program
needed=$(ldd $programs)
if echo "$needed" | grep 'not found' >&2; then
	exit 1
fi
# glibc loads libgcc_s when a thread exits.
libraries=$(echo "$needed" | sed -nE 's,^[^/]*(/[^ ]+) \(0x.*,\1,p' | sort -u && ls /usr/lib/*/libgcc_s.so.1)
files="$programs $libraries /etc/debian_version /etc/os-release /usr/lib/ssl/openssl.cnf"
for file in $files /etc/ssl/certs/ca-certificates.crt; do
	mkdir -p "$image$(dirname "$file")"
	cp -L "$file" "$image$file"
done
ln -s /etc/ssl/certs/ca-certificates.crt "$image/usr/lib/ssl/cert.pem"
for applet in $(busybox --list); do
	[ -e "$image/usr/bin/$applet" ] || ln -s busybox "$image/usr/bin/$applet"
done
printf '%s\n' 'root:x:0:0::/:/bin/sh' 'kvd:x:10001:10001::/var/lib/kvd:/bin/sh' >"$image/etc/passwd"
printf '%s\n' 'root:x:0:' 'kvd:x:10001:' >"$image/etc/group"
echo 'hosts: files dns' >"$image/etc/nsswitch.conf"

# dpkg knows a file by its path either with or without /usr.
# shellcheck disable=SC2086 # one word a file
paths=$(realpath $files | sed 'p; s,^/usr,,')
# shellcheck disable=SC2086 # one word a file
packages=$(dpkg-query -S $paths 2>/dev/null | sed -nE 's/^([^ :]+)(:[^ ]+)?: .*/\1/p' | sort -u)
# shellcheck disable=SC2086 # one word a package
dpkg-query -s $packages ca-certificates >"$image/var/lib/dpkg/status"
for package in $packages ca-certificates; do
	install -D -m 644 "/usr/share/doc/$package/copyright" "$image/usr/share/doc/$package/copyright"
done
cp -r /usr/share/common-licenses "$image/usr/share"
