#!/usr/bin/env bash
# Lists the folder of each module that contains code, starting with the root. tools/ contains none.
# bench/temporal is left out, because only `make bench ALL=1` may download and build its dependencies.
set -euo pipefail
cd "$(dirname "$0")/.."
find . -name go.mod -not -path './tools/*' -not -path '*/testdata/*' -not -path './bin/*' \
	-not -path './bench/temporal/*' -exec dirname {} + | sort
