# SPDX-License-Identifier: Apache-2.0
# Shell functions the scripts share. Source it first: . "$(dirname "$0")/lib.sh"
# shellcheck shell=sh disable=SC2034,SC2154

ROOT=$(cd "$(dirname "$0")/.." && pwd)

VALKEY_VERSION=9.1
GCC_VERSION=16
GCC_HOME=$ROOT/build-gcc
# Without the dependencies of these, so that no library or header of conda-forge comes before the system's.
GCC_CONDA_PACKAGES="gcc_impl_PLATFORM=$GCC_VERSION gxx_impl_PLATFORM=$GCC_VERSION libgcc-devel_PLATFORM=$GCC_VERSION
	libstdcxx-devel_PLATFORM=$GCC_VERSION libsanitizer=$GCC_VERSION binutils_impl_PLATFORM ld_impl_PLATFORM libgcc libstdcxx libgomp"

# Names that Debian 12 and 13 share. What kvd and kvctl are built from, cmocka included because the tests are configured with them.
BUILD_PACKAGES="binutils libc6-dev pkg-config meson ninja-build librocksdb-dev libevent-dev libprotobuf-c-dev
	protobuf-c-compiler libxxhash-dev libisal-dev libjemalloc-dev libyaml-dev libjansson-dev libsmartcols-dev
	libssl-dev libcsv-dev zlib1g-dev libedit-dev libhiredis-dev libcmocka-dev scdoc
	liblua5.1-0-dev lua-cjson-dev lua-bitop-dev libmd-dev libzstd-dev libexpat1-dev libcurl4-openssl-dev"
# What scripts/test needs besides: for every phase, for the phase slow, and for libFuzzer.
TEST_PACKAGES="ccache mold clang-format-22 clang-tidy-22 flake8 mypy shellcheck python3 iproute2 procps openssl strace valgrind git redis-tools
	python3-redis python3-django python3-django-redis nftables"
SLOW_TEST_PACKAGES="man-db systemd zsh fish ruby ruby-redis libnghttp2-dev e2fsprogs"
LIBRARY_PACKAGES="haproxy prometheus-redis-exporter php-cli php-redis php-laravel-framework php-symfony-cache php-symfony-lock
	php-symfony-redis-messenger
	php-symfony-semaphore python3-django python3-django-redis python3-flask-session python3-flask-caching python3-flask-limiter
	python3-dogpile.cache python3-tooz python3-celery ruby ruby-redis ruby-activesupport ruby-rack-attack
	ruby-sidekiq python3-rq python3-channels-redis"
# From conda-forge, because Debian 12's Django has no Redis backend of its own.
LIBRARY_CONDA_PACKAGES="django=5.2 redis-py=7.4"
CLANG_PACKAGES="clang-22 libclang-rt-22-dev llvm-22"
# What scripts/bench needs besides: a way to talk to etcd, and Redis, whose server is in its package of tools.
BENCH_PACKAGES="libnghttp2-dev redis-tools python3 iproute2 nftables"

# What scripts/package needs to build Debian packages, and what the test of them needs besides.
PACKAGE_PACKAGES="build-essential debhelper dpkg-dev fakeroot scdoc"
PACKAGE_TEST_PACKAGES="debootstrap iproute2 lintian mount pkg-config python3 systemd util-linux"
# What scripts/package --portable needs besides.
PORTABLE_PACKAGES="patchelf python3"
# What the phase containers needs besides those, from Debian and from conda-forge.
CONTAINER_TEST_PACKAGES="buildah python3-yaml"
CONTAINER_CONDA_PACKAGES="kubernetes-helm kubernetes-server docker-compose"
# And the phase hosts.
HOST_TEST_PACKAGES="systemd-container"

say() {
	printf '%s\n' "$*" >&2
}

die() {
	say "$(basename "$0"): $*"
	exit 1
}

as_root() {
	if [ "$(id -u)" -eq 0 ]; then
		"$@"
	elif command -v sudo >/dev/null 2>&1; then
		sudo "$@"
	else
		die "needs root, or sudo, for: $*"
	fi
}

package_is_installed() {
	[ "$(dpkg-query -W -f='${db:Status-Status}' "$1" 2>/dev/null)" = installed ]
}

# For the phase libraries. Debian 13 has no redis-rack.
# The trial of django-cacheops is written for the version in Debian 12.
library_packages() {
	echo "$LIBRARY_PACKAGES"
	! grep -qs '^12' /etc/debian_version || echo ruby-redis-rack python3-django-cacheops
}

# Runs a command with its output in a log, which is shown only if it fails. Meanwhile it prints $1 and a dot for every 20 lines.
quietly() {
	printf '%s ' "$1" >&2
	shift
	quiet=$(mktemp -d)
	{ "$@" 2>&1 || : >"$quiet/failed"; } | tee "$quiet/log" | sed -un '0~20p' | while read -r _; do printf . >&2; done
	say ''
	set -- 0
	[ ! -e "$quiet/failed" ] || { cat "$quiet/log" >&2 && set -- 1; }
	rm -r "$quiet"
	return "$1"
}

# Installs those of the named packages that are missing. On a system without dpkg it trusts that they are there.
need_packages() {
	command -v dpkg-query >/dev/null 2>&1 || return 0
	missing=
	for package in "$@"; do
		package_is_installed "$package" || missing="$missing $package"
	done
	[ -n "$missing" ] || return 0
	as_root apt-get -o DPkg::Lock::Timeout=600 update -qq >&2
	# shellcheck disable=SC2086 # one word a package
	quietly "installing:$missing" as_root env DEBIAN_FRONTEND=noninteractive \
		apt-get -o DPkg::Lock::Timeout=600 install -y -q --no-install-recommends $missing
}

is_new_gcc() {
	version_of_gcc=$("$1" -dumpfullversion 2>/dev/null) && [ "${version_of_gcc%%.*}" -ge $GCC_VERSION ]
}

# add_to_gcc_home NAME COMMAND
add_to_gcc_home() {
	mkdir -p "$GCC_HOME/bin"
	printf '#!/bin/sh\nexec %s "$@"\n' "$2" >"$GCC_HOME/bin/$1"
	chmod +x "$GCC_HOME/bin/$1"
}

# fill_gcc_home PREFIX SUFFIX FLAGS: the programs are PREFIXgccSUFFIX and so on. gcc comes last, since it marks the folder as complete.
fill_gcc_home() {
	add_to_gcc_home gcc-ar "$1gcc-ar$2"
	add_to_gcc_home c++ "$1g++$2 $3"
	add_to_gcc_home g++ "$1g++$2 $3"
	add_to_gcc_home cc "$1gcc$2 $3"
	add_to_gcc_home gcc "$1gcc$2 $3"
}

# It does not ask for g++, since apt takes a name with a + for a pattern if no package has it.
apt_has_gcc() {
	command -v apt-get >/dev/null 2>&1 || return 1
	as_root apt-get -o DPkg::Lock::Timeout=600 update -qq >&2 && apt-get install -s "gcc-$GCC_VERSION" >/dev/null 2>&1
}

# The compiler of conda-forge expects a C library of its own. These specs make it use the system's, in Debian's folders. Only a program
# with a sanitizer depends on the compiler's folder.
take_gcc_from_conda() {
	machine=$(uname -m)
	# shellcheck disable=SC2046 # one word a package
	quietly "installing GCC $GCC_VERSION from conda-forge into $GCC_HOME" micromamba create -y -p "$GCC_HOME/conda" \
		--override-channels -c conda-forge --no-deps $(echo "$GCC_CONDA_PACKAGES" | sed "s/PLATFORM/linux-${machine#x86_}/g") ||
		die "micromamba could not install GCC $GCC_VERSION"
	prefix=$GCC_HOME/conda/bin/$machine-conda-linux-gnu-
	folder=$(dirname "$("${prefix}gcc" -print-libgcc-file-name)")
	"${prefix}gcc" -dumpspecs >"$folder/specs"
	printf '*multilib:\n.:../lib:%s-linux-gnu ;\n\n*link:\n+ %%{fsanitize=*:-rpath %s}\n\n' "$machine" "$GCC_HOME/conda/lib" >>"$folder/specs"
	fill_gcc_home "'$prefix'" '' --sysroot=/
}

# Makes gcc and g++ in PATH those of GCC 16 or later. It comes first in a script, so that a machine that cannot get it stops at once.
need_gcc() {
	! { is_new_gcc gcc && is_new_gcc g++; } || return 0
	export PATH="$GCC_HOME/bin:$PATH"
	! is_new_gcc "$GCC_HOME/bin/gcc" || return 0

	if is_new_gcc "g++-$GCC_VERSION" || apt_has_gcc; then
		is_new_gcc "g++-$GCC_VERSION" || need_packages "g++-$GCC_VERSION"
		fill_gcc_home '' "-$GCC_VERSION" ''
	elif command -v micromamba >/dev/null 2>&1; then
		take_gcc_from_conda
	else
		die "kvd needs GCC $GCC_VERSION, which is not in PATH, and apt does not offer it here. Either install it, so that gcc and g++" \
			"or gcc-$GCC_VERSION and g++-$GCC_VERSION are in PATH, or install micromamba, with which this script gets it from conda-forge."
	fi
}

# Puts the program $1 into build-test/tools, unless the system has it: from the package $2, whose service is not wanted.
# Without dpkg or the archive it does nothing, and tests that need it are skipped.
need_tool() {
	tools=$ROOT/build-test/tools
	! command -v "$1" >/dev/null 2>&1 && ! [ -x "$tools/$1" ] || return 0
	command -v apt-get >/dev/null 2>&1 || return 0
	say "unpacking $1"
	mkdir -p "$tools"
	(cd "$tools" && apt-get download -qq "$2" && dpkg-deb --fsys-tarfile "$2"_*.deb | tar x "./usr/bin/$1" &&
		mv "usr/bin/$1" . && rm -rf usr "$2"_*.deb) >&2 || say "there is no $1"
}

# unpack_from_debian RELEASE PACKAGE PROGRAM DIRECTORY: puts one program of another release of Debian into DIRECTORY/usr/bin.
# It comes from the system's own mirror, with package lists of its own.
unpack_from_debian() (
	release=$1 package=$2 program=$3 home=$4
	mkdir -p "$home/lists/partial"
	# shellcheck disable=SC2016 # a field of apt
	mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
	echo "deb ${mirror:-http://deb.debian.org/debian} $release main" >"$home/sources.list"
	set -- -qq -o "Dir::Etc::SourceList=$home/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$home/lists" \
		-o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= -o Acquire::Languages=none
	cd "$home" && apt-get "$@" update && apt-get "$@" download "$package/$release" &&
		dpkg-deb --fsys-tarfile "$package"_*.deb | tar x "./usr/bin/$program" && rm -r lists "$package"_*.deb
)

# fetch_valkey DIRECTORY [OPTION...]: puts valkey-server from conda-forge into DIRECTORY/bin, with these options of micromamba. It is alone
# there, because the package also has programs with the names of Redis's.
fetch_valkey() (
	home=$1
	shift
	! [ -x "$home/bin/valkey-server" ] || return 0
	if quietly "installing Valkey $VALKEY_VERSION from conda-forge" micromamba create -y -p "$home/conda" "$@" \
		--override-channels -c conda-forge "valkey-server=$VALKEY_VERSION"; then
		mkdir -p "$home/bin"
		ln -sf ../conda/bin/valkey-server "$home/bin"
	else
		say "micromamba is missing or cannot get Valkey $VALKEY_VERSION, so the comparisons with it cannot run"
	fi
)

# The Redis port is compared with that version of Valkey, byte for byte.
need_valkey() {
	! valkey-server --version 2>/dev/null | grep -qF " v=$VALKEY_VERSION." || return 0
	fetch_valkey "$ROOT/build-test/valkey-$VALKEY_VERSION"
	export PATH="$ROOT/build-test/valkey-$VALKEY_VERSION/bin:$PATH"
}

# Configures build directory $1 with $COMPILER (gcc by default) and the meson options that follow; again with others applies
# those. Quiet unless it fails.
configure() {
	directory=$1
	shift
	[ ! -f "$directory/meson-private/coredata.dat" ] || set -- --reconfigure "$@"
	output=$(CC=${COMPILER:-gcc} meson setup "$directory" "$ROOT" "$@" 2>&1) || {
		say "$output"
		return 1
	}
}

# install_node_libraries DIRECTORY [FOLDER]: the Redis libraries that the tests and benchmarks use, or those of a FOLDER of tests/libraries.
install_node_libraries() {
	if ! command -v npm >/dev/null 2>&1; then
		say "the Node.js libraries need Node.js 26 with npm, which is newer than Debian's; install it first"
		return 1
	fi

	mkdir -p "$1"
	cp "$ROOT/tests/libraries/${2:-.}/package.json" "$ROOT/tests/libraries/${2:-.}/package-lock.json" "$1"
	(cd "$1" && npm ci --engine-strict --ignore-scripts --no-audit --no-fund)
}

# build_workloads BUILD [ARGUMENT...]: builds the programs that tests/sim/seeds.py runs with these arguments.
build_workloads() {
	ninja -C "$1" kvsim || return 1
	programs=$(/usr/bin/python3 -B "$ROOT/tests/sim/seeds.py" "$@" --targets) || return 1
	# shellcheck disable=SC2086 # one word a target
	ninja -C "$1" $programs
}
