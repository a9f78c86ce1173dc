package deploy_test

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/internal/config"
)

// unprivileged is the user of the images and of the pods.
const unprivileged = 65532

func securityFaults(w workload) (list []string) {
	spec := w.pod.Spec
	if len(spec.Containers) != 1 {
		list = append(list, w.name+" does not have exactly one container")
	}
	if sc := spec.SecurityContext; w.ours() && (sc == nil || sc.RunAsUser == nil || *sc.RunAsUser != unprivileged) {
		list = append(list, fmt.Sprintf("%s does not run as %d", w.name, unprivileged))
	}
	for _, c := range w.containers() {
		if sc := c.SecurityContext; sc == nil || sc.ReadOnlyRootFilesystem == nil || !*sc.ReadOnlyRootFilesystem {
			list = append(list, fmt.Sprintf("%s: %s may write to its root file system", w.name, c.Name))
		}
		memory := c.Resources.Limits.Memory()
		if memory.IsZero() || c.Resources.Requests.Memory().IsZero() || c.Resources.Requests.Cpu().IsZero() {
			list = append(list, fmt.Sprintf("%s: %s has no requests, or no limit of its memory", w.name, c.Name))
		}
		if !c.Resources.Limits.Cpu().IsZero() {
			list = append(list, fmt.Sprintf("%s: %s is throttled: it misses renewals that it had the time for", w.name, c.Name))
		}
	}
	needsToken := slices.ContainsFunc(w.container().Env, func(v corev1.EnvVar) bool { return v.Name == "LEASEHOLD_CONTRACT_WITNESS_CONFIGMAP" })
	if token := spec.AutomountServiceAccountToken; token == nil || *token != needsToken {
		list = append(list, fmt.Sprintf("%s is given a token of the Kubernetes API: %v", w.name, !needsToken))
	}
	if spec.EnableServiceLinks == nil || *spec.EnableServiceLinks {
		list = append(list, w.name+" is given the variables of every Service")
	}
	return list
}

// mountFaults holds mounts, volumes, secrets and accounts against each other.
func mountFaults(m *manifest, w workload) (list []string) {
	account := w.pod.Spec.ServiceAccountName
	if !slices.ContainsFunc(m.accounts, func(a *corev1.ServiceAccount) bool {
		return a.Name == account && a.Namespace == w.namespace
	}) {
		list = append(list, fmt.Sprintf("%s uses a service account %q that is not there", w.name, account))
	}
	for _, other := range m.workloads() {
		if other.name != w.name && other.pod.Spec.ServiceAccountName == account {
			list = append(list, fmt.Sprintf("%s shares its service account with %s", w.name, other.name))
		}
	}
	for _, v := range w.pod.Spec.Volumes {
		switch {
		case v.ConfigMap != nil:
			if !slices.ContainsFunc(m.configMaps, func(c *corev1.ConfigMap) bool { return c.Name == v.ConfigMap.Name }) {
				list = append(list, fmt.Sprintf("%s mounts a config map %q that is not there", w.name, v.ConfigMap.Name))
			}
		case secretName(v) != "":
			list = append(list, secretFaults(m, w, v)...)
		case v.PersistentVolumeClaim != nil:
			if !slices.ContainsFunc(m.claims, func(c *corev1.PersistentVolumeClaim) bool {
				return c.Name == v.PersistentVolumeClaim.ClaimName && c.Namespace == w.namespace
			}) {
				list = append(list, fmt.Sprintf("%s mounts a claim %q that is not there", w.name, v.PersistentVolumeClaim.ClaimName))
			}
		case v.EmptyDir != nil && !w.ours():
		default:
			list = append(list, fmt.Sprintf("%s has a volume %q of a kind that nothing needs", w.name, v.Name))
		}
	}
	for _, c := range w.containers() {
		for _, mount := range c.VolumeMounts {
			if v := w.volume(mount.Name); v == nil && w.deployment != nil {
				list = append(list, fmt.Sprintf("%s mounts a volume %q that is not there", w.name, mount.Name))
			}
			if w.ours() && !mount.ReadOnly && !keepsWitness(w, mount.Name) {
				list = append(list, fmt.Sprintf("%s may write to %s", w.name, mount.MountPath))
			}
		}
	}
	return list
}

// keepsWitness reports whether a mount is the witness, of somebody who advances it.
func keepsWitness(w workload, mount string) bool {
	return mount == "witness" && (roleOf(w) == config.RoleReconciler || roleOf(w) == config.RoleOperator)
}

// mayMount are the secrets that each role has a use for: its own login, and what its
// work needs.
var mayMount = map[config.Role][]string{
	config.RoleWorker:     {"leasehold-worker-database", "leasehold-models"},
	config.RoleDispatcher: {"leasehold-dispatcher-database", "leasehold-tools"},
	config.RoleReconciler: {"leasehold-reconciler-database", "leasehold-tools", "leasehold-callback-database"},
	config.RoleOperator:   {"leasehold-operator-database", "leasehold-console"},
	config.RoleMigrator:   {"leasehold-migrator-database", "leasehold-passwords"},
}

// secretFaults: whose secret it is, whether it will be there, and with what is asked
// of it.
func secretFaults(m *manifest, w workload, v corev1.Volume) (list []string) {
	secret := secretName(v)
	name := hashed.ReplaceAllString(secret, "")
	switch {
	case !w.ours():
	case roleOf(w) == config.RoleWorker && name == "leasehold-tools":
		list = append(list, w.name+" mounts the credentials of tools: a stale worker would have a way to cause an effect")
	case name == "leasehold-keys":
		opens := len(v.Secret.Items) == 0 || slices.ContainsFunc(v.Secret.Items, func(i corev1.KeyToPath) bool { return i.Key == "open_keyset" })
		if opens && !slices.Contains(mayMount[roleOf(w)], "leasehold-tools") {
			list = append(list, w.name+" mounts the private keyset")
		}
	case !slices.Contains(mayMount[roleOf(w)], name):
		list = append(list, fmt.Sprintf("%s mounts the secret %q of another role", w.name, secret))
	}
	keys, found := secretKeys(m, secret)
	if !found {
		return append(list, fmt.Sprintf("%s mounts a secret %q that is neither generated nor in the README", w.name, secret))
	}
	for _, key := range keysUsed(w, v.Name) {
		if !slices.Contains(keys, key) && !slices.Contains(keys, "*") {
			list = append(list, fmt.Sprintf("%s needs the key %q of the secret %q, which has %q", w.name, key, secret, keys))
		}
	}
	return list
}

// keysUsed are the files of a volume that variables and arguments name.
func keysUsed(w workload, volume string) (keys []string) {
	for _, c := range w.containers() {
		for _, mount := range c.VolumeMounts {
			if mount.Name != volume {
				continue
			}
			texts := slices.Clone(c.Args)
			for _, v := range c.Env {
				texts = append(texts, v.Value)
			}
			for _, text := range texts {
				if _, key, ok := strings.Cut(text, mount.MountPath+"/"); ok {
					keys = append(keys, key)
				}
			}
		}
	}
	return keys
}
