// Package cluster follows the deployment guide on a real Kubernetes control plane: `make test-k8s`.
//
// It does not run a kubelet, a network plugin or any operator. deploy/k8s/README.md lists the stand-ins.
package cluster
