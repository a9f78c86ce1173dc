#!/usr/bin/env bash
# Installs the programs that a goal needs on a bare Debian machine:
#
#   .ci/setup.sh demo    a PostgreSQL server
#   .ci/setup.sh lint    ShellCheck
#   .ci/setup.sh docs    Python 3.15
#   .ci/setup.sh k8s     PostgreSQL and openssl
#   .ci/setup.sh bench   PostgreSQL and Python 3.15
#   .ci/setup.sh clients PostgreSQL, git, curl, openssl, Node.js 26 and Python 3.15
#   .ci/setup.sh test    all of those, and:
#                          redis-server  to test the prefilter
#                          a C compiler  for the race detector
#                          pgbouncer     to test through a connection pooler
#                          Prometheus    to check alerts and dashboards
#                          jq            to test the chart's recipe for a secret store
#                          pg_dump       to search dumps for secrets
#                          chromium      to test the console
#                          plpgsql_check to check the SQL functions
#
# It installs only as root with apt-get. Otherwise it lists the missing programs and fails.
# It does not fail if only PostgreSQL is missing, because the tests and the demo can download it.
# Debian's Python and Node.js are too old, so it only checks those two.
set -euo pipefail
goal=${1:-test}

have() { command -v "$1" >/dev/null 2>&1; }

have_server() {
	have postgres && return
	compgen -G '/usr/lib/postgresql/*/bin/postgres' >/dev/null && return
	compgen -G '/usr/pgsql-*/bin/postgres' >/dev/null && return
	compgen -G '/opt/homebrew/opt/postgresql@*/bin/postgres' >/dev/null && return
	compgen -G '/usr/local/opt/postgresql@*/bin/postgres' >/dev/null
}

# need WHAT COMMAND... fails unless the command succeeds.
need() { "${@:2}" 2>/dev/null || { echo "setup: install $1, and put it on PATH" >&2 && exit 1; }; }

case $goal in test | clients | bench | docs)
	need 'Python 3.15 or later with venv' python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 15))'
	;;
esac
case $goal in test | clients)
	need 'Node.js 26 or later' node -e 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)'
	need npm have npm
	;;
esac

missing=()
[[ $goal == lint || $goal == docs ]] || have_server || missing+=(postgresql)
[[ $goal != lint && $goal != test ]] || have shellcheck || missing+=(shellcheck)
[[ $goal != k8s ]] || have openssl || missing+=(openssl)
if [[ $goal == test || $goal == clients ]]; then
	have git || missing+=(git)
	# The documented commands use these.
	have curl || missing+=(curl ca-certificates)
	have openssl || missing+=(openssl)
fi
if [[ $goal == test ]]; then
	have gcc || have clang || missing+=(gcc libc6-dev)
	have redis-server || missing+=(redis-server)
	have jq || missing+=(jq)
	have ps || missing+=(procps)
	have promtool || missing+=(prometheus)
	have pg_dump || missing+=(postgresql-client)
	have chromium || missing+=(chromium)
	have pgbouncer || [[ -x /usr/sbin/pgbouncer ]] || missing+=(pgbouncer)
	# Debian has a package of the extension for each version of the server.
	for server in /usr/lib/postgresql/*/bin/postgres; do
		version=$(cut -d / -f 5 <<<"$server")
		[[ ! -e $server || -e /usr/share/postgresql/$version/extension/plpgsql_check.control ]] || missing+=("postgresql-$version-plpgsql-check")
	done
fi
((${#missing[@]})) || exit 0

if [[ $EUID -ne 0 ]] || ! have apt-get; then
	[[ ${missing[*]} == postgresql ]] && exit 0
	echo "setup: missing: ${missing[*]}; install them (on Debian, as root: apt-get install ${missing[*]})" >&2
	exit 1
fi

echo "setup: installing ${missing[*]}"
export DEBIAN_FRONTEND=noninteractive
# Keep Debian's package from creating and starting its own server.
quiet=/etc/postgresql-common/createcluster.d/leasehold-setup.conf
if [[ " ${missing[*]} " == *" postgresql "* ]]; then
	mkdir -p "$(dirname "$quiet")"
	echo 'create_main_cluster = false' >"$quiet"
	trap 'rm -f "$quiet"' EXIT
fi
# Keep the pgbouncer, prometheus and redis packages from starting their services.
policy=/usr/sbin/policy-rc.d
if [[ " ${missing[*]} " =~ " "(pgbouncer|prometheus|redis-server)" " && ! -e $policy ]]; then
	printf '#!/bin/sh\nexit 101\n' >"$policy"
	chmod +x "$policy"
	trap 'rm -f "$quiet" "$policy"' EXIT
fi
apt-get update -qq
apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
# The name of the extension's package is known only now that the server is installed.
[[ $goal != test || " ${missing[*]} " != *" postgresql "* ]] || "$0" test
