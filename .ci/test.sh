#!/usr/bin/env bash
# Runs one tier of the tests. All packages of a run share one PostgreSQL server.
#
#   .ci/test.sh quick   needs only Go
#   .ci/test.sh full    adds the race detector, the files with the build tag "full",
#                       the system suites and other PostgreSQL versions
set -euo pipefail
cd "$(dirname "$0")/.."

# A failure does not end the run, so that one run reports everything.
failed=0
step() {
	local name=$1 from=$SECONDS
	shift
	echo "== $name"
	"$@" || failed=1
	echo "== $name: $((SECONDS - from))s"
}
testcluster() { go run ./internal/testutil/pgtest/cmd/testcluster "$@"; }

# packages TAGS EXCLUDE lists the packages with tests. pkg/store takes longest, so it goes first.
packages() {
	echo ./pkg/store
	go list -tags "$1" -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./... | grep -Ev "/pkg/store\$|/test/($2)\$"
}

# Most tests wait for an expiry or a process, so more run at once than there are cores.
# Cached results would miss changes to SQL, docs and programs that tests run. `make lint` vets.
flags=(-count=1 -parallel 4 -vet=off -timeout 20m)

quick() {
	step packages testcluster -- go test "${flags[@]}" $(packages '' 'acceptance|docs|failover|fieldcases|load|mcp|tools')
	for module in $(.ci/modules.sh | tail -n +2); do
		step "module $module" go test -C "$module" "${flags[@]}" ./...
	done
}

full() {
	flags+=(-tags full)
	# test/acceptance is `make accept`. The checks of the source tree start no goroutines.
	step "source checks" go test "${flags[@]}" ./test/architecture ./test/vulncheck
	step "packages, with the race detector" testcluster -- go test "${flags[@]}" -race $(packages full 'acceptance|architecture|fieldcases|install|vulncheck')
	# Each case starts its own processes. With the race detector they would take longer than all above.
	step "field cases" testcluster -- go test "${flags[@]}" -parallel 6 ./test/fieldcases

	# The store's tests of what differs between versions: plans, catalogues, roles, locks and errors.
	local names
	names=$(cat pkg/store/{plan,empty_plan,catalogue,hygiene,doctor_plants,locking,guard,contract,plain_writes,execmode,pooler,upgrade,watch_listener}_test.go |
		sed -n 's/^func \(Test[A-Za-z0-9_]*\)(.*/\1/p' | paste -sd'|' -)
	for version in 16 18; do
		step "migrations on PostgreSQL $version" env LEASEHOLD_TEST_PG_VERSION="$version" go test "${flags[@]}" ./migrations
		step "store on PostgreSQL $version" testcluster -version "$version" -- go test "${flags[@]}" -run "^($names)\$" ./pkg/store
	done
	for version in 15 18; do
		step "install on PostgreSQL $version" env LEASEHOLD_TEST_PG_VERSION="$version" go test "${flags[@]}" ./test/install
	done

	for module in $(.ci/modules.sh | tail -n +2); do
		# The other modules start no goroutines, and have large dependencies to compile again.
		local race=false
		[[ $module == ./examples/* ]] && race=true
		step "module $module" go test -C "$module" "${flags[@]}" -race="$race" ./...
	done
}

case ${1:-} in
quick | full) "$1" ;;
*)
	echo "usage: $0 quick|full" >&2
	exit 2
	;;
esac
exit "$failed"
