#!/usr/bin/env bash
# Builds an example with the newest release of each module that Leasehold imports. An application may
# require any of them, and Go then builds Leasehold with that version.
set -euo pipefail
cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

direct=$(go list -deps -f '{{with .Module}}{{if not (or .Main .Indirect)}}{{.Path}}@upgrade{{end}}{{end}}' ./pkg/... | sort -u)
cd examples/customadapter
cp go.mod go.sum "$work"
for module in $direct; do
	# With GOTOOLCHAIN=local, no application on this Go can have a release that needs a newer one.
	go get -modfile "$work/go.mod" "$module" 2>&1 | tee "$work/log" || grep -q 'requires go >=' "$work/log"
done
go build -modfile "$work/go.mod" -mod=mod ./... github.com/leasehold/leasehold/pkg/...
