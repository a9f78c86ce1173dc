package install_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs lab.Programs

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }

// server is a PostgreSQL server without Leasehold's roles. Logins are named after their roles.
type server struct{ *localpg.Cluster }

func (s server) DSN(role string) string {
	if role == "superuser" {
		role = localpg.Superuser
	}
	return s.Cluster.DSN("leasehold", role)
}

func startCluster(t *testing.T) *localpg.Cluster {
	t.Helper()
	cluster, err := pgtest.StartServer(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cluster.Stop(context.Background()) })
	return cluster
}

// newServer starts a server and runs the administrator's statements on it.
func newServer(t *testing.T, statements string) server {
	t.Helper()
	cluster := startCluster(t)
	session(t, cluster.DSN("postgres", localpg.Superuser), statements+";ALTER ROLE migrator PASSWORD '"+cluster.Password()+"'")
	return server{cluster}
}

// session runs statements one by one on a new connection, which stays open.
func session(t *testing.T, dsn, statements string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	for sql := range strings.SplitSeq(statements, ";") {
		if _, err := conn.Exec(t.Context(), sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	return conn
}

func (s server) leasehold(t *testing.T, role string, args ...string) lab.CommandResult {
	t.Helper()
	return programs.Run(t, t.TempDir(), []string{"LEASEHOLD_DATABASE_DSN=" + s.DSN(role), "PASSWORD=" + s.Password()}, "leasehold", args...)
}

// install runs the commands of the migration Job.
func (s server) install(t *testing.T) *lab.World {
	t.Helper()
	s.applyRoles(t)
	s.leasehold(t, "migrator", "migrate", "up").Must(t)
	s.applyRoles(t) // the Job runs again at each upgrade
	return labtest.On(t, s, &programs)
}

func (s server) applyRoles(t *testing.T, flags ...string) {
	t.Helper()
	args := append([]string{"migrate", "roles", "--apply"}, flags...)
	for _, role := range pgtest.Roles() {
		args = append(args, "--login", role+"="+role, "--password-env", role+"=PASSWORD")
	}
	s.leasehold(t, "migrator", args...).Must(t)
}

func read(t *testing.T, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(programs.Root, name))
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func guideSQL(t *testing.T) string {
	t.Helper()
	block := regexp.MustCompile("(?s)## The migrator\n.*?```sql\n(.*?)```").FindSubmatch(read(t, "docs/operations/database.md"))
	if block == nil {
		t.Fatal("docs/operations/database.md has no SQL for the database")
	}
	return string(block[1])
}

// cloudNativeSQL is what the operator runs for the manifest, in its order.
func cloudNativeSQL(t *testing.T) string {
	t.Helper()
	var cluster struct {
		Spec struct {
			Bootstrap struct {
				Initdb struct {
					Database, Owner string
					PostInitSQL     []string `yaml:"postInitSQL"`
				}
			}
		}
	}
	if err := yaml.Unmarshal(read(t, "deploy/k8s/database/cnpg/cluster.yaml"), &cluster); err != nil {
		t.Fatal(err)
	}
	db := cluster.Spec.Bootstrap.Initdb
	return fmt.Sprintf("CREATE ROLE %s LOGIN; %s; CREATE DATABASE %s OWNER %[1]s", db.Owner, strings.Join(db.PostInitSQL, ";"), db.Database)
}

func TestDocumentedInstallRunsAPlan(t *testing.T) {
	t.Parallel()
	for name, statements := range map[string]string{
		"guide":         guideSQL(t),
		"pg_monitor":    strings.ReplaceAll(guideSQL(t), "pg_read_all_stats", "pg_monitor"),
		"CloudNativePG": cloudNativeSQL(t),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newServer(t, statements)
			w := s.install(t)
			tool := lab.NewTool(t)
			config := w.File(`
http: {listen: "127.0.0.1:0"}
tools: [{name: pay, kind: http, config: {url: "` + tool.URL + `/effects", capabilities: {class: none}}}]`)
			for _, role := range []string{"worker", "dispatcher", "reconciler"} {
				w.Start(role, lab.WithFile(config)).Ready()
			}
			task := w.File(`{task_id: first, workflow: plan, input: {steps: [{id: charge, tool: pay, request: {amount: 1}}]}}`)
			s.leasehold(t, "operator", "task", "create", "-f", task).Must(t)
			run := w.ActiveRun("first")
			w.UntilRun(run, protocol.RunSucceeded)
			if n := tool.Effects(lab.OpID(run, "charge")); n != 1 {
				t.Errorf("%d effects, want 1", n)
			}
			s.leasehold(t, "operator", "doctor").Must(t)
			s.leasehold(t, "operator", "doctor", "--privileges").Must(t)
		})
	}
}
