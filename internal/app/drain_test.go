package app

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/tool/toolcall"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/exectool"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
	"github.com/leasehold/leasehold/pkg/tools/sqltool"
)

func TestOneTimeoutSetsClaimDrainAndMaxRequest(t *testing.T) {
	t.Parallel()
	const python = "kind: http, config: {preset: python, url: 'http://127.0.0.1:1/tools/slow'"
	factories := []tools.Factory{httptool.Factory(), exectool.Factory(), mcptool.Factory(), sqltool.Factory()}
	write := func(text string) string {
		file := filepath.Join(t.TempDir(), "file.yaml")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	dsn := write("postgres://127.0.0.1:1/shop")
	// Each row has max_request, the claim, the role's drain timeout, and how much longer the process waits.
	for entry, want := range map[string]string{
		"kind: http, config: {url: 'http://127.0.0.1:1'}":                                        "1m0s 1m0s 45s 0s",
		"kind: http, config: {url: 'http://127.0.0.1:1', timeout: 50s}":                          "1m0s 1m0s 50s 5s",
		"kind: http, config: {url: 'http://127.0.0.1:1', timeout: 10m}":                          "10m0s 10m10s 45s 10m10s",
		"kind: exec, config: {command: [/bin/sh], timeout: 10m}":                                 "10m2s 10m13s 45s 10m13s",
		"kind: mcp, config: {server: {url: 'http://127.0.0.1:1'}, timeout: 10m}":                 "10m0s 10m10s 45s 10m10s",
		"kind: sql, config: {dsn: {value_file: " + dsn + "}, statement: SELECT 1, timeout: 10m}": "20m0s 10m10s 45s 10m10s",
		python + "}":                                  "1m0s 1m12s 45s 1m12s",
		python + ", timeout: 15s}":                    "1m0s 1m0s 45s 0s",
		python + ", timeout: 10m}":                    "10m0s 10m12s 45s 10m12s",
		python + ", capabilities: {max_request: 2h}}": "2h0m0s 50m10s 45s 50m10s",
	} {
		cfg, err := config.Load(config.Options{File: write("tools: [{name: slow, " + entry + "}]")})
		if err != nil {
			t.Fatal(err)
		}
		reg, err := config.BuildRegistry(cfg, factories, tools.Deps{})
		if err != nil {
			t.Fatal(err)
		}
		d := cfg.Dispatcher
		tool, _ := reg.Get("slow")
		timeout, extra := drainTimes(d, reg, d.DrainTimeout, d.ClaimTTL)
		var got []string
		for _, length := range []time.Duration{tool.Capabilities.MaxRequest(), toolcall.ClaimLength(tool, d.ClaimTTL, d.SendMargin), timeout, extra} {
			got = append(got, length.Round(time.Second).String())
		}
		if err := reg.Close(); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: %s, want %s (%v)", entry, got, want, err)
		}
	}
}
