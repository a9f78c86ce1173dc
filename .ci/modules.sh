#!/usr/bin/env bash
# Lists the folder of each module that contains code, starting with the root. tools/ contains none.
set -euo pipefail
cd "$(dirname "$0")/.."
find . -name go.mod -not -path './tools/*' -not -path '*/testdata/*' -not -path './bin/*' \
	-exec dirname {} + | sort
