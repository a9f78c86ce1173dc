#!/usr/bin/env bash
# Runs a command with the programs of a Kubernetes control plane and Helm on PATH:
#
#   .ci/k8s.sh go test -C deploy/test/cluster -tags k8s
set -euo pipefail
version=1.34.3

unshare --map-user=65532 true 2>/dev/null || {
	echo "k8s: containers run in user namespaces, which need Linux, unshare from util-linux 2.35 or newer, and permission to create them" >&2
	exit 1
}
exec "$(dirname "$0")/with.sh" 'etcd kube-apiserver kube-controller-manager kubectl helm' \
	"kubernetes-server=$version kubernetes-client=$version kubernetes-helm=4.2 etcd" "$@"
