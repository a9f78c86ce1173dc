package app

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/config"
)

func TestExposedReportsUnencryptedAndUnverifiedConnections(t *testing.T) {
	t.Parallel()
	const clear, unverified = "connections may be unencrypted", "connections are encrypted, but the server's identity is not verified"
	tests := []struct{ name, dsn, want string }{
		{"sslmode disable", "postgres://w:hush@db.example/l?sslmode=disable", clear},
		{"sslmode prefer", "postgres://w:hush@db.example/l?sslmode=prefer", clear},
		{"sslmode allow", "postgres://w:hush@db.example/l?sslmode=allow", clear},
		{"sslmode require", "postgres://w:hush@db.example/l?sslmode=require", unverified},
		{"keyword form", "host=db.example user=w password=hush sslmode=disable", clear},
		{"verified", "postgres://w:hush@db.example/l?sslmode=verify-full", ""},
		{"sslmode verify-ca", "postgres://w:hush@db.example/l?sslmode=verify-ca", ""},
		{"on this machine", "postgres://w:hush@127.0.0.1:5432/l?sslmode=disable", ""},
		{"on this machine, by name", "postgres://w:hush@localhost/l?sslmode=disable", ""},
		{"on this machine, by IPv6", "postgres://w:hush@[::1]/l?sslmode=disable", ""},
		{"by a socket", "host=/run/postgresql user=w", ""},
		{"one of two elsewhere", "postgres://w:hush@127.0.0.1,db.example/l?sslmode=disable", clear},
		{"no connection string", "postgres://w:hush@db.example:x/l", ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got := Exposed(tt.dsn)
			if tt.want == "" && got != "" || !strings.Contains(got, tt.want) || strings.Contains(got, "hush") || strings.Contains(got, "db.example") {
				t.Errorf("%q, want %q", got, tt.want)
			}
		})
	}
}

func TestProcessWarnsOfAnInsecureDatabaseConnection(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	cfg := config.Database{DSN: config.NewSecret("postgres://w:hush@db.example/l?sslmode=disable")}
	d := newDatabase(cfg, config.RoleWorker, slog.New(slog.NewJSONHandler(&log, nil)), storeHooks{})
	d.warnOfExposure(t.Context())
	if !strings.Contains(log.String(), `"level":"WARN"`) || !strings.Contains(log.String(), "connections may be unencrypted") || strings.Contains(log.String(), "hush") {
		t.Errorf("it says %s", &log)
	}
}
