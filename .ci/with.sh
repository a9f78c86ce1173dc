#!/usr/bin/env bash
# Runs a command with the given programs on PATH:
#
#   .ci/with.sh 'PROGRAM...' 'PACKAGE[=VERSION]...' COMMAND...
#
# If a program is missing, it installs the packages from conda-forge into the user's cache.
set -euo pipefail
read -ra programs <<<"$1"
read -ra packages <<<"$2"
prefix=${XDG_CACHE_HOME:-$HOME/.cache}/leasehold/${2//[ =]/-}
shift 2

missing=()
for program in "${programs[@]}"; do command -v "$program" >/dev/null || missing+=("$program"); done
if ((${#missing[@]})); then
	if [[ ! -e $prefix/installed ]]; then
		installer=$(command -v micromamba || command -v mamba || command -v conda) || {
			echo "missing: ${missing[*]}; put them on PATH, or install micromamba, mamba or conda to fetch them from conda-forge" >&2
			exit 1
		}
		echo "installing ${packages[*]} into $prefix"
		rm -rf "$prefix"
		"$installer" create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "${packages[@]}" >/dev/null
		touch "$prefix/installed"
	fi
	PATH=$prefix/bin:$PATH
fi
exec "$@"
