package sqltool_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/sqltool"
)

func TestConfigErrorsNameTheKey(t *testing.T) {
	t.Parallel()
	tests := []struct{ name, section, want string }{
		{"no database", `{statement: SELECT 1}`, "dsn: needs exactly one"},
		{"no statement", `{dsn: {value_env: A}}`, "statement: is missing"},
		{"an argument that nobody gives", `{dsn: {value_env: A}, statement: "SELECT @revision"}`, "statement: its arguments"},
		{"no SQLSTATE", `{dsn: {value_env: A}, statement: SELECT 1, rejects: ["23", "235"]}`, "rejects[1]:"},
		{"a bad pointer", `{dsn: {value_env: A}, statement: SELECT 1, remote_id: x}`, "remote_id:"},
		{"no time", `{dsn: {value_env: A}, statement: SELECT 1, timeout: 0s}`, "timeout:"},
		{"no commit", `{dsn: {value_env: A}, statement: SELECT 1, synchronous_commit: "off"}`, "synchronous_commit:"},
		{"no connection", `{dsn: {value_env: A}, statement: SELECT 1, connections: 0}`, "connections:"},
		{"a commit after max_request", `{dsn: {value_env: A}, statement: SELECT 1, timeout: 16s, capabilities: {max_request: 30s}}`, "capabilities.max_request:"},
		{"no retention", `{dsn: {value_env: A}, statement: SELECT 1, capabilities: {retention: 0s}}`, "capabilities.retention:"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			_, err := sqltool.Factory().Describe(decode(t, tt.section))
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("error %v, want one with %q", err, tt.want)
			}
		})
	}
}

func TestUpdateMustStateRequireRow(t *testing.T) {
	t.Parallel()
	for statement, updates := range map[string]bool{
		"UPDATE a SET n = 1": true,
		"-- the debit\n /* of /* one */ account */ update\"a\" SET n = 1":  true,
		"MERGE INTO a USING b ON true WHEN MATCHED THEN DELETE":            true,
		"WITH b AS (SELECT 1) UPDATE a SET n = 1 FROM b":                   true,
		"WITH b AS (UPDATE a SET n = 1 RETURNING n) INSERT INTO c TABLE b": true,

		"INSERT INTO a (updated_at) VALUES (now()) ON CONFLICT (n) DO UPDATE SET n = 1": false,
		"SELECT update_a(n) FROM (SELECT n FROM a) b FOR UPDATE":                        false,
		"DELETE FROM a": false,
	} {
		for _, stated := range []*bool{nil, new(true), new(false)} {
			cfg := decode(t, `{dsn: {value_env: A}}`)
			cfg.Statement, cfg.RequireRow = statement, stated
			_, err := sqltool.Factory().Describe(cfg)
			if want := updates && stated == nil; (err != nil) != want || want && !strings.HasPrefix(err.Error(), "require_row:") {
				t.Errorf("%s, stated %t: error %v", statement, stated != nil, err)
			}
		}
	}
}

func TestAnotherHostNeedsAStatedSSLMode(t *testing.T) {
	t.Parallel()
	// The name is not a valid host name, so nothing is dialled even without the refusal.
	path := filepath.Join(t.TempDir(), "dsn")
	if err := os.WriteFile(path, []byte("host='no such host' user=u"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, _, err := sqltool.Factory().New("test.tool", decode(t, `{dsn: {value_file: `+path+`}, statement: SELECT 1}`), tools.Deps{})
	if err == nil || !strings.Contains(err.Error(), "must state its sslmode") {
		t.Errorf("error %v", err)
	}
}

func TestErrorsOmitConnectionString(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "dsn")
	if err := os.WriteFile(path, []byte("postgres://u:hunter2hunter2@h:port/x"), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg := decode(t, `{dsn: {value_file: `+path+`}, statement: SELECT 1}`)
	if _, err := sqltool.Factory().Describe(cfg); err != nil {
		t.Error(err)
	}
	_, _, err := sqltool.Factory().New("test.tool", cfg, tools.Deps{})
	if err == nil || !strings.HasPrefix(err.Error(), "dsn:") || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("error %v", err)
	}
}
