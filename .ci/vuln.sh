#!/usr/bin/env bash
# Runs govulncheck. It fails if a program or a public package can call a vulnerable function
# and SECURITY.md does not accept the advisory. Arguments go to govulncheck, such as -db URL.
set -euo pipefail
cd "$(dirname "$0")/.."

# The go command checks a module's sum only when it downloads the module.
go mod verify
govulncheck=$(go tool -n -modfile=tools/go.mod govulncheck)
# Check the standard library that releases are built with, which may be newer than the local one.
toolchain=$(sed -n 's/^toolchain //p' go.mod)

# scan succeeds if the scan completes. Exit code 3 means that it found vulnerabilities.
scan() { GOVERSION=$toolchain "$govulncheck" "$@" || (($? == 3)); }
advisories() { sed -n 's/^Vulnerability #[0-9]*: //p' | sort -u; }

# A query for any module tests whether the database is reachable.
if ! "$govulncheck" -mode query -format json "$@" golang.org/x/text@v0.3.0 >/dev/null; then
	# Module proxies serve the repository from which the public database is built. Its version has its date.
	copy=$(go list -m golang.org/x/vulndb@latest | tr ' ' @)
	echo "vuln: the database is unreachable; using $copy"
	go mod download "$copy"
	set -- "$@" -db "file://$(go env GOMODCACHE)/$copy/data/osv"
fi
report=$(scan -show version "$@" ./cmd/... ./pkg/...)
echo "$report"

# The other modules are not shipped, so their findings are only listed.
for module in $(.ci/modules.sh | tail -n +2); do
	# The scan must start in a package, and the root of a module may have none.
	package=$(go -C "$module" list -e -f '{{.Dir}}' ./... | sed -n 1p)
	found=$(scan -C "${package:-$module}" -scan module "$@" | advisories)
	# shellcheck disable=SC2086 # it joins the lines
	echo "not shipped: $module:" ${found:-none}
done

# govulncheck has no option to accept a finding.
called=$(advisories <<<"$report")
accepted=$(awk -F ' *[|] *' -v today="$(date -u +%F)" \
	'$2 ~ /^GO-/ { print $2 ($3 != "" && $4 ~ /^[0-9]+-[0-9]+-[0-9]+$/ && $4 >= today ? "" : " (expired or incomplete)") }' SECURITY.md | sort -u)
if [[ $called != "$accepted" ]]; then
	printf 'vuln: the reachable vulnerabilities must be those that SECURITY.md accepts\nreachable: %s\naccepted: %s\n' "${called:-none}" "${accepted:-none}" >&2
	exit 1
fi
