package deploy_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Nobody types the guide's commands here, without a cluster: what they name must be
// there.
func TestWhatTheGuideNamesIsThere(t *testing.T) {
	t.Parallel()
	raw, err := os.ReadFile(filepath.Join(rootDir, "docs", "operations", "deploy.md"))
	if err != nil {
		t.Fatal(err)
	}
	guide := string(raw)
	for _, path := range regexp.MustCompile(`\b(?:deploy|examples|components|overlays)/[\w./-]*\w`).FindAllString(guide, -1) {
		root := rootDir
		if strings.HasPrefix(path, "components/") || strings.HasPrefix(path, "overlays/") {
			root = k8sDir
		}
		if _, err := os.Stat(filepath.Join(root, path)); err != nil {
			t.Error(err)
		}
	}
	for _, m := range regexp.MustCompile(`-k (\S+[\w])`).FindAllStringSubmatch(guide, -1) {
		if _, err := render(filepath.Join(rootDir, m[1])); err != nil {
			t.Error(err)
		}
	}
	for _, m := range regexp.MustCompile(`for target in ([^;]+);`).FindAllStringSubmatch(guide, -1) {
		for target := range strings.FieldsSeq(m[1]) {
			stage(t, target)
		}
	}
	known := requiredSecrets()
	given := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)(?:create secret generic|^ *secret) (leasehold-\S+)((?:.*\\\n)*.*)`).FindAllStringSubmatch(guide, -1) {
		names := []string{m[1]}
		if strings.Contains(m[1], "$role") {
			names = nil
			for _, role := range []string{"worker", "dispatcher", "reconciler", "operator"} {
				names = append(names, strings.ReplaceAll(m[1], "$role", role))
			}
		}
		for _, name := range names {
			given[name] = true
			keys, ok := known[name]
			if !ok {
				t.Errorf("the README does not know the secret %s", name)
			}
			for _, key := range regexp.MustCompile(`--from-(?:literal|file)=([\w.-]+)`).FindAllStringSubmatch(m[2], -1) {
				if !slices.Contains(keys, key[1]) && !slices.Contains(keys, "*") {
					t.Errorf("secret %s is given %s, which nobody asks for", name, key[1])
				}
			}
		}
	}
	for _, w := range overlay(t, "production-cnpg").workloads() {
		for _, v := range w.pod.Spec.Volumes {
			if v.Secret != nil && !given[v.Secret.SecretName] {
				t.Errorf("the guide does not make the secret %s", v.Secret.SecretName)
			}
		}
	}
}
