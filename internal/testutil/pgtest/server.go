package pgtest

import (
	"context"
	"fmt"
	"maps"
	"os"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/internal/db/localpg"
)

// Names of the environment variables that choose the server.
const (
	EnvClusterDSN = "LEASEHOLD_TEST_CLUSTER_DSN"
	EnvBinaries   = "LEASEHOLD_TEST_PG_BIN"
	EnvVersion    = "LEASEHOLD_TEST_PG_VERSION"
	EnvSettings   = "LEASEHOLD_TEST_PG_SETTINGS"
	// EnvFresh, if set, applies [UseFresh] to every test.
	EnvFresh = "LEASEHOLD_TEST_FRESH"
	// EnvExecMode is the default of [DB.ExecMode].
	EnvExecMode = "LEASEHOLD_TEST_EXEC_MODE"
)

// ServerOptions returns the options for a temporary server. settings override the environment,
// which overrides the defaults.
func ServerOptions(settings map[string]string) (localpg.Options, error) {
	all := map[string]string{
		// Test data need not survive a power failure. Durability tests override these settings.
		"fsync":            "off",
		"full_page_writes": "off",
		// Parallel tests of several binaries share the server. Each has a pool for every role.
		"max_connections": "1000",
	}
	fromEnv, err := parseSettings(os.Getenv(EnvSettings))
	if err != nil {
		return localpg.Options{}, err
	}
	maps.Copy(all, fromEnv)
	maps.Copy(all, settings)
	opts := localpg.Options{Find: localpg.FindOptions{Dir: os.Getenv(EnvBinaries)}, Settings: all}
	if version := os.Getenv(EnvVersion); version != "" {
		if opts.Find.Major, err = strconv.Atoi(version); err != nil {
			return localpg.Options{}, fmt.Errorf("%s is not a major version: %w", EnvVersion, err)
		}
	}
	return opts, nil
}

// StartServer starts a server with [ServerOptions].
func StartServer(ctx context.Context, settings map[string]string) (*localpg.Cluster, error) {
	opts, err := ServerOptions(settings)
	if err != nil {
		return nil, err
	}
	return localpg.Start(ctx, opts)
}

func parseSettings(text string) (map[string]string, error) {
	settings := map[string]string{}
	for pair := range strings.SplitSeq(text, ";") {
		if strings.TrimSpace(pair) == "" {
			continue
		}
		name, value, found := strings.Cut(pair, "=")
		if !found {
			return nil, fmt.Errorf("%s: %q is not name=value", EnvSettings, pair)
		}
		settings[strings.TrimSpace(name)] = strings.TrimSpace(value)
	}
	return settings, nil
}
