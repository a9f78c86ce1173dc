//go:build release && !race

package console_test

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-rod/rod"
	"github.com/go-rod/rod/lib/proto"
	"golang.org/x/crypto/bcrypt"

	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/store"
)

const password = "correct horse battery"

// command starts `leasehold console` on the scene's database, with a certificate and
// its login, and returns its address.
func (s *scene) command(t *testing.T) string {
	t.Helper()
	borrowed := httptest.NewTLSServer(nil)
	defer borrowed.Close()
	pair := borrowed.TLS.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	cert, file := filepath.Join(dir, "tls.pem"), filepath.Join(dir, "leasehold.yaml")
	for name, text := range map[string]string{
		cert: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]})) +
			string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})),
		file: fmt.Sprintf("console: {listen: '127.0.0.1:0', tls_cert_file: %[1]s, tls_key_file: %[1]s, users: \"otto operator %[2]s\\nvera viewer %[2]s\"}\n"+
			"database: {dsn: '%[3]s'}\n", cert, hash, s.DB.DSN("operator")),
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	said, says := io.Pipe()
	address, ended := make(chan string, 1), make(chan int, 1)
	go func() {
		ended <- cli.Main(ctx, []string{"console", "--config", file}, cli.Streams{Out: io.Discard, Err: says}, runner.Builtins())
		_ = says.Close()
	}()
	go func() {
		var text strings.Builder
		buf := make([]byte, 1024)
		for {
			n, err := said.Read(buf)
			if text.Len() < 1<<16 {
				text.Write(buf[:n])
			}
			if m := regexp.MustCompile(`Console +(https://\S+)`).FindStringSubmatch(text.String()); m != nil {
				select {
				case address <- m[1]:
				default: // the address has already been reported
				}
			}
			if err != nil {
				return
			}
		}
	}()
	t.Cleanup(func() {
		stop()
		if code := <-ended; code != 0 {
			t.Errorf("the command ended with %d", code)
		}
	})
	select {
	case url := <-address:
		return url
	case <-time.After(time.Minute):
		t.Fatal("the console does not say where it is")
		return ""
	}
}

// Use the real entry point: the command's login, over TLS, with the security headers.
func signInAndOut(t *testing.T, b *rod.Browser) {
	s, src := setup(t), axe(t)
	id := s.Doubt("mail", mail, `{"to":"ann@example.com"}`)
	p := newTab(t, b, s.command(t))
	if err := (proto.SecuritySetIgnoreCertificateErrors{Ignore: true}).Call(p.Page); err != nil {
		t.Fatal(err)
	}
	signIn := func(name, with string) {
		t.Helper()
		p.typeIn("[name=name]", name)
		p.typeIn("[name=password]", with)
		p.submit("button")
	}
	p.visit("/operations/" + string(id))
	p.checkViews(src, "login")
	signIn("otto", "a guess")
	p.says("Incorrect name or password")
	p.checkViews(src, "login-wrong")
	p.forgive("401")
	signIn("otto", password)
	p.says("otto · operator")
	p.says("Actions") // the login redirects to the requested page
	if got := p.eval(`fetch('/inbox').then(r => r.headers.get('Content-Security-Policy'))`); !strings.Contains(got, "default-src 'none'") {
		t.Errorf("the policy is %q", got)
	}

	// Another operator decides first.
	if _, err := s.Operator.DecideOperation(t.Context(), store.Decision{
		OperationID: id, Revision: 2, Status: protocol.OperationSucceeded, Actor: store.Actor{Name: "olga", Reason: "seen"},
	}); err != nil {
		t.Fatal(err)
	}
	p.eval(`document.querySelector('details.verdict').open = true; true`)
	p.typeIn("#remote_id", "m_1")
	p.typeIn("#happened-reason", "seen")
	p.submit("details.verdict[open] button")
	p.says("The page is out of date")
	p.checkViews(src, "conflict")
	p.forgive("409")
	p.submit(".me form button")
	p.says("Sign in")
	p.visit("/inbox")
	p.says("Sign in")

	other := s.Doubt("mail", mail, `{"to":"bob@example.com"}`)
	signIn("vera", password)
	p.says("vera · viewer")
	p.visit("/operations/" + string(other))
	p.checkViews(src, "viewer")
	if n := p.eval(`String(document.querySelectorAll('main form').length)`); n != "0" {
		t.Errorf("a viewer is offered %s forms", n)
	}
	p.quiet()
}
