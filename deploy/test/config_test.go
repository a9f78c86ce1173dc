package deploy_test

import (
	"cmp"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/internal/config"
)

// placeholder is long enough for a callback secret.
const placeholder = "a placeholder secret"

// loadConfig loads a process's configuration as the process would.
func loadConfig(t *testing.T, m *manifest, w workload) *config.Config {
	t.Helper()
	_, environ := mountPod(t, m, w)
	if complete, ok := w.initContainer("complete"); ok {
		// No init container runs here, so load the file that this one would complete.
		_, source := mountPod(t, m, complete)
		environ = append(environ, source...)
	}
	cfg, err := config.Load(config.Options{Environ: environ, Role: w.role()})
	if err == nil {
		_, err = cfg.Database.ResolveDSN(w.role())
	}
	if err != nil {
		t.Fatalf("%s: %v", w.name, err)
	}
	return cfg
}

// mountPod writes a process's volumes below a temporary root, and returns the environment that refers to them.
func mountPod(t *testing.T, m *manifest, w workload) (root string, environ []string) {
	t.Helper()
	root = t.TempDir()
	return root, mountBelow(t, m, w, root)
}

// mountBelow is mountPod for a root that the containers of a pod share.
func mountBelow(t *testing.T, m *manifest, w workload, root string) (environ []string) {
	t.Helper()
	for _, mount := range w.container().VolumeMounts {
		dir := filepath.Join(root, mount.MountPath)
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		for name, text := range volumeFiles(t, m, *w.volume(mount.Name), mount.MountPath) {
			text = strings.ReplaceAll(text, "/run/secrets/", root+"/run/secrets/")
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, v := range w.container().Env {
		for _, c := range m.configMaps {
			if from := v.ValueFrom; from != nil && from.ConfigMapKeyRef != nil && from.ConfigMapKeyRef.Name == c.Name {
				v.Value = c.Data[from.ConfigMapKeyRef.Key]
				if v.Value == "" {
					t.Fatalf("%s: the ConfigMap %s has no value for %s", w.name, c.Name, v.Name)
				}
			}
		}
		if path.IsAbs(v.Value) {
			v.Value = root + v.Value
		}
		environ = append(environ, v.Name+"="+v.Value)
	}
	return environ
}

// volumeFiles returns the files of a volume. A Secret that the user must create gets placeholders
// for the keys that the README lists and for those that the configuration names.
func volumeFiles(t *testing.T, m *manifest, v corev1.Volume, mountPath string) map[string]string {
	t.Helper()
	files, secret := map[string]string{}, secretName(v)
	for _, c := range m.configMaps {
		if v.ConfigMap != nil && c.Name == v.ConfigMap.Name {
			return c.Data
		}
		for _, key := range regexp.MustCompile(mountPath+`/([\w.-]+)`).FindAllStringSubmatch(c.Data["config.yaml"], -1) {
			files[key[1]] = placeholder
		}
	}
	for _, s := range m.secrets {
		if s.Name == secret {
			for key, data := range s.Data {
				files[key] = string(data)
			}
			return files
		}
	}
	if secret == "" {
		return nil
	}
	row := regexp.MustCompile("(?m)^\\| `" + secret + "` \\|([^|]+)").FindStringSubmatch(read(t, k8sDir+"/README.md"))
	if row == nil {
		t.Fatalf("the Secret %s is neither generated nor listed in the README", secret)
	}
	for _, key := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(row[1], -1) {
		files[key[1]] = cmp.Or(map[string]string{"dsn": "postgres://user@db/leasehold?sslmode=verify-full"}[key[1]], placeholder)
	}
	return files
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
