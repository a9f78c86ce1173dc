//go:build k8s

package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/test/lab"
)

const (
	databaseHost = "leasehold-db-rw.leasehold-database.svc"
	clusterPath  = "/apis/postgresql.cnpg.io/v1/namespaces/leasehold-database/clusters/leasehold-db"
	secretsPath  = "/api/v1/namespaces/leasehold-database/secrets"
)

// operator stands in for CloudNativePG, with real servers.
type operator struct {
	t       *testing.T
	api     *controlPlane
	service *lab.Proxy
	servers []*localpg.Cluster // the primary first
}

func startServer(t *testing.T, settings map[string]string) *localpg.Cluster {
	t.Helper()
	server, err := pgtest.StartServer(t.Context(), settings)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Stop(context.Background()) })
	return server
}

func address(server *localpg.Cluster) string {
	u, _ := url.Parse(server.DSN("postgres", localpg.Superuser))
	return u.Host
}

// sql executes statements as the superuser, and returns the last value.
func sql(t *testing.T, server *localpg.Cluster, database string, statements ...string) (value string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	defer cancel()
	conn, err := pgx.Connect(ctx, server.DSN(database, localpg.Superuser))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(ctx)
	for _, statement := range statements {
		results, err := conn.PgConn().Exec(ctx, statement).ReadAll()
		if err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
		for _, row := range results[0].Rows {
			value = string(row[0])
		}
	}
	return value
}

// bootstrap waits for the Cluster object, and starts the servers that it describes.
func (o *operator) bootstrap() {
	t := o.t
	var cluster struct {
		Spec struct {
			Instances  int
			PostgreSQL struct {
				Parameters  map[string]string
				Synchronous struct{ Number int }
			}
			Bootstrap struct {
				InitDB struct {
					Database, Owner string
					PostInitSQL     []string
					Secret          struct{ Name string }
				}
			}
		}
	}
	until(t, "the Cluster exists", func() error { return o.api.do(http.MethodGet, clusterPath, "", &cluster) })
	spec, initDB := cluster.Spec, cluster.Spec.Bootstrap.InitDB
	var owner corev1.Secret
	if err := errors.Join(
		o.api.do(http.MethodGet, secretsPath+"/"+initDB.Secret.Name, "", &owner),
		o.api.do(http.MethodPost, secretsPath, `{"metadata": {"name": "leasehold-db-ca"}}`, nil),
	); err != nil {
		t.Fatal(err)
	}
	primary := startServer(t, pgtest.Replicated())
	o.servers = []*localpg.Cluster{primary}
	o.replaceCA()
	sql(t, primary, "postgres", fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD '%s'", initDB.Owner, owner.Data["password"]),
		"CREATE DATABASE "+initDB.Database+" OWNER "+initDB.Owner, "ALTER SYSTEM SET ssl = on")
	sql(t, primary, "postgres", initDB.PostInitSQL...)
	for key, value := range spec.PostgreSQL.Parameters {
		sql(t, primary, "postgres", fmt.Sprintf("ALTER SYSTEM SET %s = '%s'", key, value))
	}
	sql(t, primary, "postgres", fmt.Sprintf("ALTER SYSTEM SET synchronous_standby_names = 'ANY %d (*)'", spec.PostgreSQL.Synchronous.Number))
	if err := primary.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range spec.Instances - 1 {
		o.servers = append(o.servers, (&pgtest.DB{Cluster: primary}).Standby(t))
	}
	o.service.Redirect(address(primary))
	if err := o.api.do(http.MethodPatch, clusterPath+"/status", fmt.Sprintf(`{"status": {"conditions": [{"type": "Ready", "status": "True",
		"reason": "ClusterIsReady", "message": "", "lastTransitionTime": %q}]}}`, time.Now().UTC().Format(time.RFC3339)), nil); err != nil {
		t.Fatal(err)
	}
}

// replaceCA gives the servers a certificate of an unrelated CA. That is harsher than a renewal,
// which keeps the key.
func (o *operator) replaceCA() {
	t, ca := o.t, wiretest.NewCA(o.t)
	pair := ca.Issue(t, databaseHost, time.Now().Add(time.Hour))
	for _, server := range o.servers {
		data := filepath.Join(server.Dir(), "data")
		info, err := os.Stat(data)
		if err != nil {
			t.Fatal(err)
		}
		for file, content := range map[string][]byte{"server.crt": pair.Cert, "server.key": pair.Key} {
			wiretest.Replace(t, filepath.Join(data, file), content)
			if err := os.Chown(filepath.Join(data, file), int(info.Sys().(*syscall.Stat_t).Uid), -1); err != nil {
				t.Fatal(err)
			}
		}
		sql(t, server, "postgres", "SELECT pg_reload_conf()")
	}
	body := fmt.Sprintf(`{"stringData": {"ca.crt": %q, "ca.key": "private"}}`, ca.PEM)
	if err := o.api.do(http.MethodPatch, secretsPath+"/leasehold-db-ca", body, nil); err != nil {
		t.Fatal(err)
	}
}

// switchOver stops the primary, promotes a standby and attaches the other one to it.
func (o *operator) switchOver() {
	t, old, next := o.t, o.servers[0], o.servers[1]
	until(t, "both standbys stream", func() error {
		return equal(sql(t, old, "postgres", "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'"), "2")
	})
	if err := old.Stop(t.Context()); err != nil { // a clean shutdown sends all WAL first
		t.Fatal(err)
	}
	o.servers = o.servers[1:]
	if err := equal(sql(t, next, "postgres", "SELECT pg_promote(true, 120)"), "t"); err != nil {
		t.Fatalf("promote: %v", err)
	}
	o.service.Redirect(address(next))
	sql(t, o.servers[1], "postgres", "ALTER SYSTEM SET primary_conninfo = '"+next.DSN("postgres", localpg.Superuser)+"'", "SELECT pg_reload_conf()")
}

func (o *operator) query(statement string) string {
	o.t.Helper()
	return sql(o.t, o.servers[0], "leasehold", statement)
}

func equal[T comparable](got, want T) error {
	if got != want {
		return fmt.Errorf("got %v, want %v", got, want)
	}
	return nil
}
