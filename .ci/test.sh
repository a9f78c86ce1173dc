#!/usr/bin/env bash
# Runs one tier of the tests. The packages of a step share one PostgreSQL server.
#
#   .ci/test.sh quick    every product package and one end-to-end install; needs only Go
#   .ci/test.sh more     the other product tests, system suites and examples
#   .ci/test.sh race     the quick tests of the concurrent packages, with the race detector
#   .ci/test.sh rare     all other tests with the race detector, the browser, and the suites that rarely fail
#   .ci/test.sh matrix   other PostgreSQL versions, query modes and modules
#
# Lists of packages and files are split into words on purpose. None of their paths has a space.
# shellcheck disable=SC2046,SC2086,SC2207
set -euo pipefail
cd "$(dirname "$0")/.."

# A failure does not end the run, so that one run reports everything.
failed=0
step() {
	local name=$1 TIMEFORMAT="== $1: %0Rs, CPU %0Us + %0Ss"
	shift
	echo "== $name"
	time "$@" || failed=1
}
# shellcheck disable=SC2317 # step calls it
testcluster() { go run ./internal/testutil/pgtest/cmd/testcluster "$@"; }

# packages EXCLUDE PATTERN... lists the packages with tests in the order of the patterns, so that
# the slowest can start first.
packages() {
	go list -tags full -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' "${@:2}" | grep -Ev "^$(go list -m)/($1)\$"
}

# tests_in FILE... prints a regular expression that selects the tests of the files.
tests_in() { echo "^($(sed -n 's/^func \(Test[A-Za-z0-9_]*\)(.*/\1/p' "$@" | paste -sd'|' -))\$"; }

# Tests often wait for an expiry or a process, so more run at once than there are cores.
# Cached results would miss changes to SQL, docs and programs that tests run. `make lint` vets.
flags=(-count=1 -parallel 4 -vet=off -timeout 20m)
# Only the compiler of the tests needs cgo. Programs that they build use the cached packages without it.
race=(env CGO_ENABLED=1 go test -race -exec 'env CGO_ENABLED=0')
product=(./pkg/store ./pkg/worker ./internal/cli ./pkg/... ./internal/... ./cmd/... ./migrations/...)

# The patterns have braces, which only eval expands.
scenarios=$(eval ls $(grep -v '^#' .ci/slow-scenarios))

# only FILE... sets the arguments of go test that select the tests of the files. It includes any other
# package that has a test of the same name, because the quick tier skips by name.
only() {
	local names
	names=$(tests_in "$@")
	selected=(-run "$names" $(grep -rlE --include='*_test.go' "^func ${names:1:-1}\(" ./pkg ./internal ./migrations ./test/e2e/install | xargs -n 1 dirname | sort -u))
}

quick() {
	flags+=(-p "$(($(getconf _NPROCESSORS_ONLN) + 1))" -skip "$(tests_in $scenarios)")
	step packages testcluster -- go test "${flags[@]}" $(packages '' "${product[@]}" ./test/{e2e/install,docs/repo,e2e/conformance,property/mutants})
}

# The tiers more and rare divide their work by these lists.
rare_suites=(test/e2e/{agent,failover,fieldcases,load,mcp,mcpendpoint,repeat,tools} test/property/{model,operator,replay,verdict})
# These are `make programs`, `make operators` and `make ordinary`.
generated='^TestGenerated(Programs|ProgramsInMemory|Operators|Days)$'
runbooks=$(tests_in test/docs/{moving,readme,release,runbook}_test.go)
rare_files='^(internal/console/|internal/cli/cost|pkg/store/doctor_size)'
files_without_race() { grep -rlx --include='*_test.go' '//go:build full && !race' pkg internal; }

# concurrent lists the product packages that start a goroutine or use a lock.
concurrent() {
	grep -rlE --include='*.go' --exclude='*_test.go' --exclude-dir=testutil '^\s*go [a-z]|\.Go\(|"sync(/atomic)?"' ./pkg ./internal |
		xargs -n 1 dirname | sort -ru
}
# These two have long suites, of which only the files below run concurrent code.
mostly_sequential='internal/cli|pkg/store'
concurrent_files=(internal/cli/{console,screen,server,task_wait}*_test.go pkg/store/{connect,notify,call_,operation_lanes,run_locking}*_test.go)

more() {
	flags+=(-tags full)
	only test/e2e/install/recommended_test.go $(files_without_race | grep -Ev "$rare_files") \
		$scenarios $(grep -rlx --include='*_test.go' '//go:build full' pkg internal migrations)
	step "other product tests" testcluster -- go test "${flags[@]}" "${selected[@]}"

	local elsewhere='(pkg|internal|cmd|migrations)(/.*)?|test/(acceptance|clients|docs/repo|e2e/(conformance|install|observability)|property/mutants|python)'
	elsewhere+=$(printf '|%s' "${rare_suites[@]}")
	step "system suites and examples" testcluster -- go test "${flags[@]}" -skip "$generated|$runbooks" $(packages "$elsewhere" ./test/{docs,querymodes} ./...)
}

race() {
	flags+=(-p "$(($(getconf _NPROCESSORS_ONLN) + 1))" -skip "$(tests_in $scenarios)")
	step "race detector" testcluster -- "${race[@]}" "${flags[@]}" $(packages "$mostly_sequential" $(concurrent))
	only "${concurrent_files[@]}"
	step "race detector, CLI and store" testcluster -- "${race[@]}" "${flags[@]}" "${selected[@]}"
}

rare() {
	flags+=(-tags full)
	# These start no goroutines, except in the files of the second step.
	local sequential='internal/(cli|config(/sizing)?|control/(archivefile|taskspec)|text/document)|pkg/internal/cron|migrations|pkg/store'
	# test/e2e/observability also builds the worker, dispatcher and reconciler with the race detector.
	step "race detector" testcluster -- "${race[@]}" "${flags[@]}" $(packages "$sequential" "${product[@]}" ./test/e2e/observability)
	only "${concurrent_files[@]}"
	step "race detector, CLI and store" testcluster -- "${race[@]}" "${flags[@]}" "${selected[@]}"
	only $(files_without_race | grep -E "$rare_files")
	step "browser and large databases" testcluster -- go test "${flags[@]}" "${selected[@]}"
	step "other system suites" testcluster -- go test "${flags[@]}" -skip "$generated" "${rare_suites[@]/#/./}"
	step runbooks testcluster -- go test "${flags[@]}" -run "$runbooks" ./test/docs
}

matrix() {
	flags+=(-tags full)
	# The store's tests of what differs between versions: plans, catalogues, roles, locks and errors.
	local versioned=(pkg/store/{plan,empty_plan,catalogue,run_fence_catalogue,archive_chain,task_notification{,_outcome},run_turn,function_rules,doctor_violations,doctor_findings,doctor_horizon,run_locking,trigger,cluster_contract,run_fast_path,execmode,pooler,upgrade,cluster_watchdog}_test.go)
	for version in 16 18; do
		step "migrations on PostgreSQL $version" env LEASEHOLD_TEST_PG_VERSION="$version" go test "${flags[@]}" ./migrations
		step "store on PostgreSQL $version" testcluster -version "$version" -- go test "${flags[@]}" -run "$(tests_in "${versioned[@]}")" ./pkg/store
	done
	for version in 15 18; do
		step "install on PostgreSQL $version" env LEASEHOLD_TEST_PG_VERSION="$version" go test "${flags[@]}" ./test/e2e/install
		step "serve on PostgreSQL $version" env LEASEHOLD_TEST_PG_VERSION="$version" go test "${flags[@]}" -run "ProductionPage|ServeReplicas" ./test/{docs,python}
	done

	for mode in exec simple_protocol cache_describe; do
		step "commands and routes in query mode $mode" testcluster -- env LEASEHOLD_TEST_EXEC_MODE="$mode" \
			go test "${flags[@]}" -skip "$(tests_in internal/cli/cost_test.go internal/console/{axe,browser*,screenshot}_test.go)" \
			./internal/{cli,api,console,control,mcpserver,tool/callbacks} ./pkg/{worker,dispatcher,reconciler}
	done

	for module in $(.ci/modules.sh | tail -n +2); do
		# Only the examples start goroutines. The others have large dependencies to compile again.
		local test=(go test)
		[[ $module == ./examples/* ]] && test=("${race[@]}")
		step "module $module" in_folder "$module" "${test[@]}" "${flags[@]}" ./...
	done
}
# shellcheck disable=SC2317 # step calls it
in_folder() (cd "$1" && "${@:2}")

case ${1:-} in
quick) quick ;;
more) more ;;
race) race ;;
rare) rare ;;
matrix) matrix ;;
*)
	echo "usage: $0 quick|more|race|rare|matrix" >&2
	exit 2
	;;
esac
exit "$failed"
