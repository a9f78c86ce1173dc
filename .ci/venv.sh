#!/usr/bin/env bash
# Prints the path of a Python environment with the packages of a requirements file. It is installed on first use.
#
#   .ci/venv.sh FILE [OPTION OF PIP]...
set -euo pipefail
[[ -f ${1:-} ]] || { echo "usage: $0 FILE [OPTION OF PIP]..." >&2 && exit 2; }
bin=$(cd "$(dirname "$0")/.." && pwd)/bin
venv=$bin/venv-$(python3 --version | cat - "$1" | cksum | cut -d' ' -f1)
if [[ ! -e $venv ]]; then
	# Tests and linters may install at the same time, so only a complete environment gets the name.
	mkdir -p "$bin"
	new=$(mktemp -d "$venv.XXXXXX")
	python3 -m venv "$new" >&2
	"$new/bin/pip" install -q --disable-pip-version-check --no-compile -r "$@" >&2
	ln -sfn "$new" "$venv"
fi
echo "$venv"
