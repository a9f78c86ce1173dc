//go:build ci

package prefilter_test

import (
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/app/prefilter"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/worker"
)

func TestURLForms(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	socket, key, cert := filepath.Join(dir, "s"), filepath.Join(dir, "key"), filepath.Join(dir, "cert")
	if out, err := exec.Command("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=redis", "-keyout", key, "-out", cert).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	secure := wiretest.ReserveAddress(t)
	_, port, _ := net.SplitHostPort(secure)
	r := startRedis(t, "--unixsocket", socket, "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no")
	r.command("ACL SETUSER app on >p@ss ~* +@all")
	r.command("ACL SETUSER open on nopass ~* +@all")

	// Each URL maps to what Redis must list for its connection, or to "" if it must not connect.
	for url, want := range map[string]string{
		"redis://" + r.addr:                                 "db=0 user=default",
		"redis://app:p%40ss@" + r.addr + "/3/":              "db=3 user=app",
		"redis://app:wrong@" + r.addr:                       "",
		"redis://app@" + r.addr:                             "user=default",
		"redis://open@" + r.addr + "?auth_empty_password=1": "user=open",
		"redis://" + r.addr + "/1?db=2&client_name=w":       "db=2 name=w",
		"unix://app:p%40ss@" + socket + "?db=4":             "db=4 user=app flags=U",
		"rediss://" + secure + "/5?skip_verify=true":        "db=5 laddr=" + secure,
		"rediss://" + secure:                                "",
	} {
		r.command("CLIENT KILL TYPE normal")
		f, _ := filter(t, url, func(c *prefilter.Config) { c.WhenUnavailable = prefilter.Wait })
		turn, release := f.Enter(t.Context())
		if (turn == worker.TurnTaken) != (want != "") {
			t.Errorf("%s: turn = %v", url, turn)
		}
		oldest := r.command("CLIENT LIST")
		for field := range strings.FieldsSeq(want) {
			if !strings.Contains(oldest, " "+field+" ") {
				t.Errorf("%s: no %s in %s", url, field, oldest)
			}
		}
		if release != nil {
			release(false)
		}
	}
}
