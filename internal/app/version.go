package app

import (
	"runtime"
	"runtime/debug"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/observe/telemetry"
)

// Version is set by the linker in release builds.
var Version string

// sessionVersion limits the version's length in a session name. PostgreSQL keeps 63 bytes of the
// name, and the store appends the connection's purpose.
const sessionVersion = 32

// SessionName returns the application_name for a component, with the version if it is known.
func SessionName(part string) string {
	v := Build("").Version
	if v == "unknown" {
		return "leasehold " + part
	}
	return "leasehold " + part + " " + v[:min(len(v), sessionVersion)]
}

// Build describes this program. If the linker set no version, it uses the module version or else
// the commit.
func Build(role config.Role) telemetry.Build {
	b := telemetry.Build{Version: Version, GoVersion: runtime.Version(), Role: string(role)}
	if b.Version != "" {
		return b
	}
	b.Version = "unknown"
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	if v := info.Main.Version; v != "" && v != "(devel)" {
		b.Version = v
		return b
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			b.Version = s.Value
		}
	}
	return b
}
