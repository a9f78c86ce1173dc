#!/usr/bin/env bash
# Runs a command with a Kubernetes control plane's programs on PATH:
#
#   .ci/k8s.sh go test -C deploy/test/cluster -tags k8s
#
# Unless all of them are on PATH already, it installs them from conda-forge into the user's cache.
set -euo pipefail
version=1.34.3
programs=(etcd kube-apiserver kube-controller-manager kubectl)
prefix=${XDG_CACHE_HOME:-$HOME/.cache}/leasehold/kubernetes-$version

have() { command -v "$1" >/dev/null 2>&1; }
fail() {
	echo "k8s: $*" >&2
	exit 1
}

unshare --map-user=65532 true 2>/dev/null ||
	fail "containers run in user namespaces, which need Linux, unshare from util-linux 2.35 or newer, and permission to create them"

missing=()
for program in "${programs[@]}"; do have "$program" || missing+=("$program"); done
if ((${#missing[@]})); then
	if [[ ! -e $prefix/installed ]]; then
		installer=$(command -v micromamba || command -v mamba || command -v conda) ||
			fail "missing: ${missing[*]}; put them on PATH, or install micromamba, mamba or conda to fetch them from conda-forge"
		echo "k8s: installing Kubernetes $version and etcd into $prefix"
		rm -rf "$prefix"
		"$installer" create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge \
			"kubernetes-server=$version" "kubernetes-client=$version" etcd >/dev/null
		touch "$prefix/installed"
	fi
	PATH=$prefix/bin:$PATH
fi
exec "$@"
