#!/usr/bin/env bash
# Runs a part of the Go tests, with one PostgreSQL server for all packages of a step.
#
#   .ci/test.sh quick    the tests without a build tag; needs only Go
#   .ci/test.sh more     the tests that the tag ci adds
#   .ci/test.sh race     the quick tests of the concurrent packages, with the race detector
#   .ci/test.sh rare     the tests that the tag release adds, and the race detector on all product packages
#   .ci/test.sh matrix   other PostgreSQL versions, query modes and modules
#
#   .ci/test.sh quick PACKAGES PATTERN TAGS FLAGS   the tests that these select; each may be empty
#
# Lists of packages are split into words on purpose. Functions that only step calls look unreachable.
# shellcheck disable=SC2046,SC2317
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
testcluster() { go run ./internal/testutil/pgtest/cmd/testcluster "$@"; }

# Tests often wait for an expiry or a process, so more run at once than there are cores. `make lint` vets.
flags=(-parallel 4 -vet=off -timeout 30m)
one_more_package=(-p "$(($(getconf _NPROCESSORS_ONLN) + 1))")
selection=${2:-}${3:-}${4:-}${5:-}
# Only the whole quick tier may use cached results. Go cannot tell when the programs that other tests run have changed.
[[ ${1:-} == quick && -z $selection && -z ${CI:-} ]] || flags+=(-count=1)
# Only the compiler of the tests needs cgo. Programs that they build use the cached packages without it.
race=(env CGO_ENABLED=1 go test -race -exec 'env CGO_ENABLED=0')
# The slowest packages start first.
everything=(./pkg/store ./test/docs ./test/property/spec ./pkg/worker ./pkg/reconciler ./internal/cli ./...)

test_files() { go list -tags "$1" -f '{{.ImportPath}} {{.TestGoFiles}} {{.XTestGoFiles}}' "${everything[@]}"; }

# added LOWER TAGS runs the tests that TAGS select and the tags LOWER do not.
added() {
	local packages
	packages=$(test_files "$2" | grep -vxFf <(test_files "$1") | cut -d ' ' -f 1) || return
	go build -o bin/test/ ./internal/testutil/addedtests || return
	# shellcheck disable=SC2086
	testcluster -- go test "${flags[@]}" -tags "$2" -exec "'$PWD/bin/test/addedtests' -to=$1" $packages
}

# selected PACKAGES PATTERN TAGS FLAGS runs those tests. Unlike go test, it fails if there are none.
selected() (
	read -ra arguments <<<"${1:-${everything[*]}} ${4:-}"
	go_test=(go test)
	[[ " ${4:-} " != *" -race "* ]] || go_test=("${race[@]}")
	# make exports its command line. ONLY has other meanings for some tests, and for the targets that they run.
	unset PKG ONLY TAGS FLAGS MAKEFLAGS
	log=$(mktemp) || exit
	trap 'rm -f "$log"' EXIT
	testcluster -- "${go_test[@]}" "${flags[@]}" -run "${2:-}" -tags "${3:-}" "${arguments[@]}" | tee "$log" || exit
	if ! awk '/^ok / && !/no tests to run/ { ran = 1 } END { exit !ran }' "$log"; then
		echo "FAIL: no test matches PKG='${1:-./...}' ONLY='${2:-}' TAGS='${3:-}'. A test of a later tier needs TAGS, such as ci or ci,release." >&2
		exit 1
	fi
)

# concurrent lists the product packages that start a goroutine or use a lock. It leaves out the store, the CLI, the API, the
# console and package app, whose suites are long. The tests of the roles run the store's concurrent code.
concurrent() {
	grep -rlE --include='*.go' --exclude='*_test.go' --exclude-dir=testutil '^\s*go [a-z]|\.Go\(|"sync(/atomic)?"' ./pkg ./internal |
		xargs -n 1 dirname | sort -ru | grep -vxE './(pkg/store|internal/(cli|api|console|app))'
}

rare() {
	step "race detector" testcluster -- "${race[@]}" "${flags[@]}" -tags ci ./pkg/... ./internal/...
	step "tag release" added ci ci,release
	# This suite also builds the worker, dispatcher and reconciler with the race detector.
	step observability testcluster -- "${race[@]}" "${flags[@]}" -tags suite ./test/e2e/observability
	# `make programs` and `make operators` run the others.
	step "fixed cases of the generated tests" testcluster -- \
		go test "${flags[@]}" -tags suite -skip '^TestGenerated(Programs|ProgramsInMemory|Operators)$' ./test/property/{operator,replay}
}

matrix() {
	for version in 16 18; do
		step "migrations and store on PostgreSQL $version" testcluster -version "$version" -- go test "${flags[@]}" -tags ci ./pkg/store ./migrations
	done
	for version in 15 18; do
		step "install on PostgreSQL $version" env LEASEHOLD_TEST_PG_VERSION="$version" go test "${flags[@]}" -tags ci ./test/e2e/{smoke,install}
		step "serve on PostgreSQL $version" env LEASEHOLD_TEST_PG_VERSION="$version" \
			go test "${flags[@]}" -tags ci,suite -run "ServeReplicas|SecondDatabase" ./test/python ./internal/app/serve
	done

	for mode in exec simple_protocol cache_describe; do
		step "commands and routes in query mode $mode" testcluster -- env LEASEHOLD_TEST_EXEC_MODE="$mode" \
			go test "${flags[@]}" -tags ci ./internal/{cli,api,console,control,mcpserver,tool/callbacks} ./pkg/{worker,dispatcher,reconciler}
	done

	for module in $(.ci/modules.sh | tail -n +2); do
		# Only the examples and the frameworks start goroutines. The others have large dependencies to compile again.
		local test=(go test)
		[[ $module == ./examples/* || $module == ./test/frameworks/* ]] && test=("${race[@]}")
		step "module $module" in_folder "$module" "${test[@]}" "${flags[@]}" -tags release ./...
	done
}
in_folder() (cd "$1" && "${@:2}")

case ${1:-} in
quick)
	if [[ $selection ]]; then
		step "selected tests" selected "${@:2}"
	else
		step "quick tests" testcluster -- go test "${flags[@]}" "${one_more_package[@]}" "${everything[@]}"
	fi
	;;
more) step "tag ci" added '' ci ;;
# The race detector keeps the cores busy, so one more package would only delay the others' queries.
race) step "race detector" testcluster -- "${race[@]}" "${flags[@]}" $(concurrent) ;;
rare | matrix)
	export LEASEHOLD_TEST_FRESH=1
	"$1"
	;;
*)
	echo "usage: $0 quick|more|race|rare|matrix" >&2
	exit 2
	;;
esac
exit "$failed"
