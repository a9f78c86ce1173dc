#!/usr/bin/env bash
# Runs ShellCheck on every script, actionlint on the workflow, and go vet and golangci-lint on every module,
# tests included. The go command builds the linters from tools/go.mod and caches them.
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
echo "== GitHub Actions"
go tool -modfile=tools/go.mod actionlint .github/workflows/*.yml || failed=1
for module in $(.ci/modules.sh); do
	echo "== $module"
	go vet -C "$module" -tags ci,release,suite,compat,k8s,trained,frameworks,deploys,slowtools ./... || failed=1
	# With an empty cache, the linter analyses all dependencies, and would spend much of that time on garbage collection.
	(cd "$module" && GOGC=400 GOMEMLIMIT=6GiB "$linter" run --config "$root/.golangci.yml" ./...) || failed=1
done
exit "$failed"
