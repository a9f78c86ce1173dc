package serve

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
)

func secretsFor(t *testing.T, dsn string, secret Secret) ([]Object, string) {
	t.Helper()
	d, err := NewDatabase(config.Database{DSN: config.NewSecret(dsn)}, secret)
	if err != nil {
		t.Fatal(err)
	}
	secrets, fingerprint, err := d.KubernetesSecrets(secret, "shop")
	if err != nil || len(secrets) != 7 {
		t.Fatalf("%d Secrets, %v", len(secrets), err)
	}
	return secrets, fingerprint
}

func TestEachKubernetesSecretHasOnlyItsOwnLogin(t *testing.T) {
	t.Parallel()
	ca := wiretest.NewCA(t).PEM
	file := wiretest.File(t, "ca", ca)
	for _, dsn := range []string{
		"postgres://owner:owners-password@db/shop?sslrootcert=" + file + "&sslmode=verify-full\n\n",
		"host=db user=owner password=owners-password sslrootcert = '" + file + "' sslmode=verify-full",
	} {
		secrets, _ := secretsFor(t, dsn, example)
		for _, s := range secrets {
			part := strings.Split(s.Metadata.Name, "-")[1]
			for text, holder := range map[string]string{
				"owners-password": "migrator", example.text.Reveal(): "migrator", example.Credentials().Password: "migrator", file: "",
				example.Credentials().Token: "console", "_worker": "worker", "_dispatcher": "dispatcher", "_operator": "operator",
			} {
				if has := strings.Contains(fmt.Sprintf("%s", s.Data), text); has != (part == holder) {
					t.Errorf("the Secret of the %s has %q: %t", part, text, has)
				}
			}
			own := string(s.Data["dsn"])
			verifies := strings.Contains(own, "sslrootcert="+databaseMount+"ca.crt") && strings.HasSuffix(own, "sslmode=verify-full")
			if part != "console" && (!verifies || string(s.Data["ca.crt"]) != string(ca)) {
				t.Errorf("the %s cannot verify the server with %q", part, own)
			}
		}
	}
}

func TestFingerprintChangesOnlyWithTheContent(t *testing.T) {
	t.Parallel()
	const dsn = "postgres://owner:password@db/shop?sslmode=verify-full"
	_, first := secretsFor(t, dsn, example)
	for name, c := range map[string]struct {
		dsn    string
		secret Secret
	}{
		"nothing":  {dsn, example},
		"secret":   {dsn, Secret{config.NewSecret(strings.Repeat("x", minSecret))}},
		"host":     {"postgres://owner:password@other/shop?sslmode=verify-full", example},
		"password": {"postgres://owner:corrected@db/shop?sslmode=verify-full", example},
	} {
		if _, next := secretsFor(t, c.dsn, c.secret); (next == first) != (name == "nothing") {
			t.Errorf("a change of %s turns %s into %s", name, first, next)
		}
	}
}
