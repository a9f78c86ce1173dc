package deploy_test

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/internal/access"
)

// required is a row of the README's table of secrets: name and keys; * is any.
var required = regexp.MustCompile("(?m)^\\| `(leasehold-[a-z-]+)` \\| ([^|]+) \\|")

// requiredSecrets are those that the README says must be there, with their keys.
func requiredSecrets() map[string][]string {
	text, err := os.ReadFile(filepath.Join(k8sDir, "README.md"))
	if err != nil {
		return nil
	}
	list := map[string][]string{}
	for _, row := range required.FindAllStringSubmatch(string(text), -1) {
		var keys []string
		if !strings.Contains(row[2], "`") {
			keys = []string{"*"}
		}
		for _, key := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(row[2], -1) {
			keys = append(keys, key[1])
		}
		list[row[1]] = keys
	}
	return list
}

// secretKeys are the keys that a secret will have: it is generated, or the README
// asks for it.
func secretKeys(m *manifest, name string) ([]string, bool) {
	for _, s := range m.secrets {
		if s.Name == name {
			return slices.Collect(maps.Keys(s.Data)), true
		}
	}
	// The base names what its users bring; an overlay that generates some brings all
	// that must be there.
	if len(m.secrets) > 0 && name != "leasehold-tools" {
		return nil, false
	}
	keys, ok := requiredSecrets()[name]
	return keys, ok
}

// contentOf is what a key of a secret that somebody brings might hold.
func contentOf(key string) string {
	switch key {
	case "dsn":
		return "postgres://somebody@db/leasehold"
	case "tokens":
		return "ci viewer " + strings.Repeat("0", 64)
	case "users", "cookie-keys":
		return "" // nobody, and a key of the process's own
	}
	return "something secret"
}

func TestEverySecretOfTheReadmeIsMountedBySomebody(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex                                         // guards mounted
	mounted := map[string]bool{"leasehold-db-migrator": true} // by the operator of the database
	t.Run("all", func(t *testing.T) {
		eachManifest(t, func(_ *testing.T, m *manifest) {
			mu.Lock()
			defer mu.Unlock()
			for _, w := range m.workloads() {
				for _, v := range w.pod.Spec.Volumes {
					if name := secretName(v); name != "" {
						mounted[hashed.ReplaceAllString(name, "")] = true
					}
				}
			}
		})
	})
	for name := range requiredSecrets() {
		if !mounted[name] {
			t.Errorf("nobody mounts %s", name)
		}
	}
}

func TestWhoMayComeInToTheConsoleCanBeRead(t *testing.T) {
	t.Parallel()
	eachManifest(t, func(t *testing.T, m *manifest) {
		for _, s := range m.secrets {
			if !strings.HasPrefix(s.Name, "leasehold-console") {
				continue
			}
			users, err := access.ParseUsers(string(s.Data["users"]))
			if err != nil || len(users) == 0 {
				t.Errorf("users: %v, %v", users, err)
			}
			if _, err := access.ParseTokens(string(s.Data["tokens"])); err != nil {
				t.Error(err)
			}
			if _, err := access.ParseKeys(string(s.Data["cookie-keys"])); err != nil {
				t.Error(err)
			}
		}
	})
}
