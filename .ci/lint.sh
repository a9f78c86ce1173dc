#!/usr/bin/env bash
# Runs ShellCheck on every script, and go vet and golangci-lint on every module, tests included. The go
# command builds golangci-lint from tools/go.mod and caches it.
set -euo pipefail
cd "$(dirname "$0")/.."
root=$PWD

linter=$(go tool -n -modfile=tools/go.mod golangci-lint)
failed=0
if git ls-files --cached --ignored --exclude-per-directory=.gitignore 2>/dev/null | grep .; then
	echo "the files above are ignored, but committed" >&2
	failed=1
fi
echo "== shell scripts"
find . \( -name .git -o -name node_modules -o -path ./bin \) -prune -o \( -name '*.sh' -o -path ./.ci/run \) -exec shellcheck --external-sources {} + || failed=1
for module in $(.ci/modules.sh); do
	echo "== $module"
	go vet -C "$module" -tags full,compat,k8s,trained,frameworks,deploys,slowtools ./... || failed=1
	(cd "$module" && "$linter" run --config "$root/.golangci.yml" ./...) || failed=1
done
exit "$failed"
