package serve

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
)

func withLoginDSN(t *testing.T, dsn, loginDSN string) *Database {
	t.Helper()
	d, err := NewDatabase(config.Database{DSN: config.NewSecret(dsn), LoginDSN: config.NewSecret(loginDSN)}, example)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// keyOptions writes the pair to new files, and returns the options of a URL that name them.
func keyOptions(t *testing.T, pair wiretest.Pair) string {
	t.Helper()
	return "&sslcert=" + wiretest.File(t, "crt", pair.Cert) + "&sslkey=" + wiretest.File(t, "key", pair.Key)
}

func TestRolesGetTheOwnersKeyOnlyWithAWarning(t *testing.T) {
	t.Parallel()
	ca, expiry := wiretest.NewCA(t), time.Now().Add(time.Hour)
	owner, roles := ca.Issue(t, "owner", expiry), ca.Issue(t, "roles", expiry)
	const server = "postgres://owner@db/shop?sslmode=verify-full"
	for name, c := range map[string]struct {
		loginDSN string
		key      []byte
		warning  string
	}{
		"default":           {"", owner.Key, "database.dsn every role gets the owner's TLS client key"},
		"a copy of the key": {server + keyOptions(t, owner), owner.Key, "database.dsn every role gets the owner's TLS client key"},
		"another key":       {server + keyOptions(t, roles), roles.Key, ""},
		"no key":            {server, nil, ""},
		"a local proxy":     {"host=127.0.0.1 port=6432 sslmode=disable", nil, ""},
		"no TLS":            {"host=db sslmode=disable", nil, "database.login_dsn connections may be unencrypted"},
	} {
		d := withLoginDSN(t, server+keyOptions(t, owner), c.loginDSN)
		if rows := d.Exposures(); (len(rows) == 0) != (c.warning == "") || !strings.Contains(fmt.Sprint(rows), c.warning) {
			t.Errorf("%s: the warnings are %v", name, rows)
		}
		parts, err := d.secretParts(example)
		if err != nil {
			t.Fatal(err)
		}
		for part, files := range parts {
			want, special := map[string][]byte{"migrator-database": owner.Key, "console": nil}[part]
			if !special {
				want = c.key
			}
			if !bytes.Equal(files["tls.key"], want) || strings.Contains(string(files["dsn"]), "sslkey") != (want != nil) {
				t.Errorf("%s: the Secret %s has the wrong key", name, part)
			}
		}
	}
}

func TestOwnersKeyIsFoundInTheEnvironment(t *testing.T) {
	pair := wiretest.NewCA(t).Issue(t, "owner", time.Now().Add(time.Hour))
	t.Setenv("PGSSLCERT", wiretest.File(t, "crt", pair.Cert))
	t.Setenv("PGSSLKEY", wiretest.File(t, "key", pair.Key))
	if !withLoginDSN(t, "host=db user=owner sslmode=require", "host=db sslmode=require").SharesOwnersKey() {
		t.Error("no warning, although the roles inherit PGSSLKEY")
	}
}

func TestLoginDSNGivesTheRolesAProxy(t *testing.T) {
	t.Parallel()
	const owner = "postgres://owner@db/shop?sslmode=verify-full"
	derived := withLoginDSN(t, owner, "").derived[0]
	for _, loginDSN := range []string{"postgres://other:word@127.0.0.1:6432/other\n", "host=127.0.0.1 port=6432"} {
		d := withLoginDSN(t, owner, loginDSN)
		c, err := dbconn.Parse(d.Roles.Worker.DSN.Reveal())
		if err != nil {
			t.Fatal(err)
		}
		if c.Host != "127.0.0.1" || c.Port != 6432 || c.User != derived.Name || c.Password != derived.Password || c.Database != "shop" || d.derived[0] != derived {
			t.Errorf("with %q, the worker has %s", loginDSN, c.ConnString())
		}
	}
	_, err := NewDatabase(config.Database{DSN: config.NewSecret(owner), LoginDSN: config.NewSecret("port=hunter2")}, example)
	if text := fmt.Sprint(err); !strings.HasPrefix(text, "database.login_dsn: ") || strings.Contains(text, "hunter2") {
		t.Errorf("an invalid DSN gives %v", err)
	}
}
