package deploy_test

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/internal/config"
)

// configOf loads what w would load, by the product's own strict loader.
func configOf(t *testing.T, m *manifest, w workload) (*config.Config, error) {
	t.Helper()
	environ, _, err := laidOut(t, m, w, w.container())
	if err != nil {
		return nil, err
	}
	cfg, err := config.Load(config.Options{Environ: environ, Role: roleOf(w)})
	if err != nil {
		return nil, err
	}
	if _, err := cfg.Database.ResolveDSN(roleOf(w)); err != nil {
		return nil, err
	}
	if cfg.Database.DSNFile == "" {
		return nil, errors.New("its connection string does not come from a file")
	}
	return cfg, nil
}

// laidOut writes what a container mounts below a folder of the test, and returns its
// environment and its arguments, with paths that lead there.
func laidOut(t *testing.T, m *manifest, w workload, c *corev1.Container) (environ, args []string, _ error) {
	t.Helper()
	root := t.TempDir()
	var mounts []string
	for _, mount := range c.VolumeMounts {
		mounts = append(mounts, mount.MountPath)
	}
	moved := func(text string) string {
		for _, at := range mounts {
			text = regexp.MustCompile(regexp.QuoteMeta(at)+`(/|$)`).ReplaceAllString(text, filepath.Join(root, at)+"$1")
		}
		return text
	}
	for _, mount := range c.VolumeMounts {
		dir := filepath.Join(root, mount.MountPath)
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, nil, err
		}
		for name, text := range files(m, w, mount) {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(moved(text)), 0o600); err != nil {
				return nil, nil, fmt.Errorf("lay %s: %w", name, err)
			}
		}
	}
	for _, a := range c.Args {
		args = append(args, moved(a))
	}
	for _, v := range c.Env {
		value := v.Value
		if path.IsAbs(value) {
			if value = moved(value); value == v.Value {
				// A path that nothing is mounted at is not there.
				value = filepath.Join(root, value)
			}
		}
		environ = append(environ, v.Name+"="+value)
	}
	return environ, args, nil
}

// files are what a mount holds. Of a secret that the cluster's owner brings, the
// README has the keys; of the tools' credentials, the configuration.
func files(m *manifest, w workload, mount corev1.VolumeMount) map[string]string {
	list := map[string]string{}
	v := w.volume(mount.Name)
	switch {
	case v == nil:
	case v.ConfigMap != nil:
		for _, c := range m.configMaps {
			if c.Name == v.ConfigMap.Name {
				return c.Data
			}
		}
	case secretName(*v) != "":
		for _, s := range m.secrets {
			if s.Name == secretName(*v) {
				for key, data := range s.Data {
					list[key] = string(data)
				}
				return list
			}
		}
		for _, key := range requiredSecrets()[secretName(*v)] {
			if key != "*" {
				list[key] = contentOf(key)
			}
		}
		for _, c := range m.configMaps {
			for _, text := range c.Data {
				for _, word := range strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \n\"'{},", r) }) {
					if key, ok := strings.CutPrefix(word, mount.MountPath+"/"); ok {
						list[key] = contentOf(key)
					}
				}
			}
		}
	}
	return list
}

// toolAddresses are the hosts and ports that the tools of a configuration name.
func toolAddresses(cfg *config.Config) []string {
	var list []string
	for _, tool := range cfg.Tools {
		text, err := yaml.Marshal(tool.Config)
		if err != nil {
			return []string{err.Error()}
		}
		for _, m := range toolURL.FindAllStringSubmatch(string(text), -1) {
			port := m[3]
			if port == "" {
				port = map[string]string{"http": "80", "https": "443"}[m[1]]
			}
			list = append(list, m[2]+":"+port)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

var toolURL = regexp.MustCompile(`(https?)://([a-z0-9.-]+)(?::(\d+))?/`)
