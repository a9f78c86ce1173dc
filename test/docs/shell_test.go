//go:build ci

package docs_test

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// userEnviron is the environment after the install page's steps for Go. It names no database.
func userEnviron(t *testing.T) []string {
	t.Helper()
	environ := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "LEASEHOLD_") })
	return append(environ,
		"LEASEHOLD="+programs.Root, "GOWORK=off",
		"PATH="+programs.Folder(t, "leasehold", "payments")+":"+os.Getenv("PATH"),
		// The module cache holds the dependencies, already verified.
		"GOPROXY=file://"+goEnv(t, "GOMODCACHE")+"/cache/download,"+goEnv(t, "GOPROXY"), "GOSUMDB=off")
}
