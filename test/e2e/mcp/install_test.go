//go:build release

package mcp_test

import (
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/npmtest"
)

const pinned = "2026.8.31"

// install returns the folder with the servers' commands.
func install(t *testing.T) string {
	t.Helper()
	var packages []string
	for _, name := range []string{"everything", "filesystem", "memory"} {
		packages = append(packages, "@modelcontextprotocol/server-"+name+"@"+pinned)
	}
	return filepath.Join(npmtest.Install(t, packages...), ".bin")
}
