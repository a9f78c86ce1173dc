package deploy_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/internal/config"
)

// The cluster test relies on these labels to check each pod against the standard.
func TestNamespacesEnforceRestrictedPodSecurity(t *testing.T) {
	t.Parallel()
	eachManifest(t, func(t *testing.T, m *manifest) {
		for _, n := range m.namespaces {
			for _, mode := range []string{"enforce", "audit", "warn"} {
				if n.Labels["pod-security.kubernetes.io/"+mode] != "restricted" {
					t.Errorf("namespace %s does not %s the restricted standard", n.Name, mode)
				}
			}
		}
	})
}

func TestPodsHaveOnlyTheAccessThatTheyNeed(t *testing.T) {
	t.Parallel()
	allowed := map[config.Role][]string{
		config.RoleWorker:     {"leasehold-worker-database", "leasehold-models", "leasehold-app-workflows"},
		config.RoleDispatcher: {"leasehold-dispatcher-database", "leasehold-tools"},
		config.RoleReconciler: {"leasehold-reconciler-database", "leasehold-tools", "leasehold-callback-database"},
		config.RoleOperator:   {"leasehold-operator-database", "leasehold-console"},
		config.RoleMigrator:   {"leasehold-migrator-database", "leasehold-passwords"},
	}
	eachManifest(t, func(t *testing.T, m *manifest) {
		for _, w := range m.processes() {
			secrets := allowed[w.role()]
			if w.name == auditName {
				secrets = []string{"leasehold-operator-database", "leasehold-tools"}
			}
			for _, v := range w.pod.Spec.Volumes {
				switch name := hashSuffix.ReplaceAllString(secretName(v), ""); {
				case name == "leasehold-keys":
					items := secretItems(v)
					decrypts := len(items) == 0 || slices.ContainsFunc(items, func(i corev1.KeyToPath) bool { return i.Key == "open_keyset" })
					if decrypts && !w.callsTools() {
						t.Errorf("%s mounts the private keyset", w.name)
					}
				case name != "" && !slices.Contains(secrets, name):
					t.Errorf("%s mounts the Secret %s of another role", w.name, name)
				}
			}
			want := loadConfig(t, m, w).Contract.WitnessConfigMap != "" && w.role() != config.RoleMigrator
			if token := w.pod.Spec.AutomountServiceAccountToken; token == nil || *token != want {
				t.Errorf("%s: automountServiceAccountToken must be %v", w.name, want)
			}
			for _, c := range slices.Concat(w.pod.Spec.InitContainers, w.pod.Spec.Containers) {
				if readOnly := c.SecurityContext.ReadOnlyRootFilesystem; readOnly == nil || !*readOnly {
					t.Errorf("%s: %s has a writable root file system", w.name, c.Name)
				}
			}
		}
	})
}
