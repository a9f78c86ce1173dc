package cli_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// rewrite changes stored rows past the triggers that forbid it.
func (s *served) rewrite(sql string) {
	s.t.Helper()
	s.Exec(`BEGIN; SET LOCAL session_replication_role = replica; ` + sql + `; COMMIT`)
}

// encryptingTool returns settings with the tool "pay", which encrypts a field, and the file of their seal keyset.
func encryptingTool(t *testing.T, field string) (settings, sealFile string) {
	t.Helper()
	keys, err := datapolicy.NewKeysets()
	seal, digest := filepath.Join(t.TempDir(), "seal"), filepath.Join(t.TempDir(), "digest")
	if err := errors.Join(err, os.WriteFile(seal, keys.Seal, 0o600), os.WriteFile(digest, keys.Digest, 0o600)); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf(`
data: {seal_keyset_file: %s, digest_keyset_file: %s}
tools: [{name: pay, kind: http, data: {request: {%s: encrypt}}, config: {url: 'http://127.0.0.1'}}]`, seal, digest, field), seal
}

var (
	unsafeTool   = tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1}
	queryTool    = tools.Capabilities{Class: tools.ClassOperationQuery, Query: true, MaxRequestMS: 1}
	approvalTool = tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1, Approval: true}
)

// request sends a request as an operator: JSON to the API, a form to the console. An empty body is a GET.
func (s *served) request(path, body string) (status int, response string) {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, s.url+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	if body != "" {
		req.Method = http.MethodPost
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		if strings.HasPrefix(path, "/api/") {
			req.Header.Set("Content-Type", "application/json")
		}
	}
	req.Header.Set("Authorization", "Bearer "+tokens["otto"])
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}
	resp, err := client.Do(req)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}

// through sends a request through one interface. For the CLI it is the arguments; otherwise
// a path, and optionally a space and a body. An exit code is returned as its HTTP status.
func (s *served) through(via, request string) (status int, output string) {
	s.t.Helper()
	statuses := map[int]int{cli.ExitOK: 200, cli.ExitUsage: 422, cli.ExitNotFound: 404, cli.ExitConflict: 409}
	path, body, _ := strings.Cut(request, " ")
	switch via {
	case "cli":
		code, out, messages := s.run(append(strings.Fields(request), "--config", s.config, "--actor", "otto")...)
		return statuses[code], out + messages
	case "remote-cli":
		code, out, messages := s.as("otto", strings.Fields(request)...)
		return statuses[code], out + messages
	case "api":
		return s.request("/api/v1"+path, body)
	}
	return s.request(path, body)
}

// expect requires a status, and each text in the output. A text that begins with ! must be absent.
func (s *served) expect(via, request string, status int, texts ...string) string {
	s.t.Helper()
	got, output := s.through(via, request)
	if got != status {
		s.t.Fatalf("%s %.200s: status %d, want %d\n%.5000s", via, request, got, status, output)
	}
	for _, text := range texts {
		if part, absent := strings.CutPrefix(text, "!"); strings.Contains(output, part) == absent {
			s.t.Errorf("%s %.200s: want %q\n%.5000s", via, request, text, output)
		}
	}
	return output
}

// archive moves all finished tasks to the archive.
func (s *served) archive() {
	s.t.Helper()
	s.rewrite(`UPDATE leasehold.agent_runs SET created_at = created_at - interval '9 days', finished_at = finished_at - interval '9 days';
		UPDATE leasehold.tool_operations SET last_send_until = last_send_until - interval '9 days'`)
	s.expect("cli", "archive run --after 24h", 200)
	if left := s.Text(`SELECT count(*)::text FROM leasehold.agent_runs`); left != "0" {
		s.t.Fatalf("%s runs were not archived", left)
	}
}

// served is a running console and API for commands to call.
type served struct {
	*ledgertest.Scene

	t      *testing.T
	config string
	url    string
	dir    string
	// said has what the console has written to standard error so far.
	said atomic.Pointer[string]
}

func (s *served) log() string { return *s.said.Load() }

// tokens maps user names to API tokens.
var tokens = map[string]string{"vera": "lsh_vera", "otto": "lsh_otto", "shop": "lsh_shop"}

func serve(t *testing.T, settings ...string) *served {
	t.Helper()
	s := &served{Scene: ledgertest.New(t), t: t, dir: t.TempDir()}
	digest := func(token string) string { sum := sha256.Sum256([]byte(token)); return hex.EncodeToString(sum[:]) }
	s.config = s.file("leasehold.yaml", "http: {listen: '127.0.0.1:0'}\nconsole:\n  listen: '127.0.0.1:0'\n  tokens: |\n    vera viewer "+
		digest(tokens["vera"])+"\n    otto operator "+digest(tokens["otto"])+"\n    shop submitter "+digest(tokens["shop"])+
		" cancel=own\ndatabase: {dsn: '"+s.DB.DSN("operator")+"'}\n"+strings.Join(settings, "\n"))
	for name, token := range tokens {
		s.file(name, token+"\n")
	}
	ctx, stop := context.WithCancel(t.Context())
	said, says := io.Pipe()
	ended := make(chan int, 1)
	go func() {
		ended <- cli.Main(ctx, []string{"console", "--config", s.config}, cli.Streams{Out: io.Discard, Err: says}, runner.Builtins())
		_ = says.Close()
	}()
	address := make(chan string, 1)
	go func() {
		var text strings.Builder
		buf := make([]byte, 1024)
		for {
			n, err := said.Read(buf)
			text.Write(buf[:n])
			s.said.Store(new(text.String()))
			if m := regexp.MustCompile(`Console +(http://\S+)`).FindStringSubmatch(text.String()); m != nil {
				select {
				case address <- m[1]:
				default:
				}
			}
			if err != nil {
				close(address)
				return
			}
		}
	}()
	t.Cleanup(func() { stop(); <-ended })
	select {
	case url, ok := <-address:
		if !ok {
			t.Fatal("the console ended")
		}
		s.url = url
	case <-time.After(time.Minute):
		t.Fatal("the console did not start")
	}
	return s
}

func (s *served) file(name, content string) string {
	s.t.Helper()
	path := filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return path
}

// run runs a command and returns its code and what it printed.
func (s *served) run(args ...string) (code int, out, said string) {
	s.t.Helper()
	ctx, stop := context.WithTimeout(s.t.Context(), time.Minute)
	defer stop()
	var stdout, stderr bytes.Buffer
	code = cli.Main(ctx, args, cli.Streams{In: strings.NewReader(""), Out: &stdout, Err: &stderr}, runner.Builtins())
	return code, stdout.String(), stderr.String()
}

func (s *served) as(person string, args ...string) (code int, out, said string) {
	s.t.Helper()
	return s.run(append([]string{"--server", s.url, "--token-file", filepath.Join(s.dir, person)}, args...)...)
}
