package localpg

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Superuser is the name of the only role that a new cluster has.
const Superuser = "postgres"

// Options configures [Start]. The zero value starts a temporary cluster with the binaries from
// [Find].
type Options struct {
	// Binaries defaults to the result of [Find], for the version of the existing data if there is
	// any.
	Binaries Binaries
	// Find narrows the search when Binaries is zero.
	Find FindOptions
	// Dir keeps the data, log and password across starts. If it is empty, a temporary directory is
	// used and then removed.
	Dir string
	// Port is the port on 127.0.0.1. The default is a free one.
	Port int
	// Password is the superuser's password. The default is random. An existing Dir keeps its own.
	Password string
	// Settings are server parameters, applied at each start. ALTER SYSTEM overrides them.
	Settings map[string]string
	// Env holds NAME=value pairs for the server, which does not inherit the program's environment.
	Env []string
	// ReadyTimeout bounds the start. The default of one minute covers crash recovery on a slow
	// laptop.
	ReadyTimeout time.Duration
	// Log receives the cluster's events and may be nil. The server logs to [Cluster.LogFile].
	Log *slog.Logger
}

var settingName = regexp.MustCompile(`^[a-z_][a-z0-9_.]*$`)

func (o Options) withDefaults() (Options, error) {
	for name := range o.Settings {
		if !settingName.MatchString(name) {
			return o, fmt.Errorf("setting %q is not a parameter name", name)
		}
		switch name {
		case "port", "listen_addresses", "unix_socket_directories":
			return o, fmt.Errorf("setting %q is managed by the cluster and cannot be overridden", name)
		}
	}
	if strings.ContainsAny(o.Password, "\r\n\x00") {
		return o, errors.New("password contains a line break or NUL, which initdb cannot read back")
	}
	if o.Dir != "" {
		dir, err := filepath.Abs(o.Dir)
		if err != nil {
			return o, fmt.Errorf("resolve directory %s: %w", o.Dir, err)
		}
		o.Dir = dir
	}
	if o.ReadyTimeout <= 0 {
		o.ReadyTimeout = time.Minute
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return o, nil
}

// settingsFile formats the settings in postgresql.conf syntax, sorted by name.
func settingsFile(settings map[string]string) []byte {
	var out strings.Builder
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		fmt.Fprintf(&out, "%s = '%s'\n", name, strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(settings[name]))
	}
	return []byte(out.String())
}
