package cli_test

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestNewTokenPrintsAnEntryWithItsLimits(t *testing.T) {
	t.Parallel()
	newToken := func(args string) (code int, entry string) {
		var said strings.Builder
		code = cli.Main(t.Context(), strings.Fields("console new-token shop "+args), cli.Streams{Out: io.Discard, Err: &said}, runner.Builtins())
		return code, said.String()
	}
	code, entry := newToken("submitter --tenants acme,globex --workflows plan --tools mail,fs.* --signals paid")
	want := access.Scope{Tenants: "acme,globex", Workflows: "plan", Tools: "mail,fs.*", Signals: "paid"}
	if tokens, err := access.ParseTokens(entry); code != 0 || err != nil || len(tokens) != 1 || tokens[0].Scope != want {
		t.Errorf("exit code %d, entry %q: %v", code, entry, err)
	}
	if code, message := newToken("operator --tools mail"); code != 2 || !strings.Contains(message, "tools") {
		t.Errorf("an operator with a tool limit: exit code %d, %q", code, message)
	}
}

func TestNewTokenPrintsJSON(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	cli.Main(t.Context(), strings.Fields("console new-token shop submitter --cancel-own --list-own --schedules-own -o json"), cli.Streams{Out: &out, Err: io.Discard}, runner.Builtins())
	var got struct{ Name, Role, Token, Entry string }
	err := json.Unmarshal([]byte(out.String()), &got)
	if err != nil || got.Name != "shop" || got.Role != "submitter" || !strings.HasPrefix(got.Token, "lsh_") || !strings.HasSuffix(got.Entry, " cancel=own list=own schedules=own") {
		t.Errorf("%s: %v", &out, err)
	}
}

var viewerToken = "lsh_" + strings.Repeat("v", 43)

// runningConsole is a console that accepts viewerToken.
type runningConsole struct {
	t             *testing.T
	public, admin string
}

func startConsole(t *testing.T, db *pgtest.DB) runningConsole {
	t.Helper()
	file := filepath.Join(t.TempDir(), "leasehold.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, "http: {listen: '127.0.0.1:0'}\nconsole: {listen: '127.0.0.1:0', tokens: 'ci viewer %x'}\n"+
		"database: {dsn: '%s'}\n", sha256.Sum256([]byte(viewerToken)), db.DSN("operator")), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	said, says := io.Pipe()
	ended := make(chan int, 1)
	go func() {
		ended <- cli.Main(ctx, []string{"console", "--config", file}, cli.Streams{Out: says, Err: says}, runner.Builtins())
		_ = says.Close()
	}()
	t.Cleanup(func() {
		stop()
		if code := <-ended; code != 0 {
			t.Errorf("it ended with %d", code)
		}
	})
	defer func() { go func() { _, _ = io.Copy(io.Discard, said) }() }()
	var text string
	for lines := bufio.NewScanner(said); lines.Scan(); {
		text += lines.Text()
		if m := regexp.MustCompile(`"listen":"([^"]+)".*Console +http://(\S+)`).FindStringSubmatch(text); m != nil {
			return runningConsole{t: t, admin: m[1], public: m[2]}
		}
	}
	t.Fatalf("it did not start: %s", text)
	return runningConsole{}
}

func (c runningConsole) request(method, url, token string) (int, string) {
	c.t.Helper()
	request, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+url, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+token)
	answer, err := (&http.Transport{DisableKeepAlives: true, ResponseHeaderTimeout: 30 * time.Second}).RoundTrip(request)
	if err != nil {
		c.t.Fatal(err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	return answer.StatusCode, string(body)
}

func TestConsoleCountsRequestsByRouteAndNeverByPath(t *testing.T) {
	t.Parallel()
	c := startConsole(t, pgtest.New(t))
	for _, path := range []string{"/api/v1/tasks/secret-1", "/api/v1/tasks/secret-2", "/api/v1/secret", "/api//secret/", "/api/v1/tasks", "/runs/secret"} {
		c.request(http.MethodGet, c.public+path, viewerToken)
	}
	c.request(http.MethodPost, c.public+"/api/v1/tasks", "wrong")
	c.request("SECRET", c.public+"/mcp", "wrong")
	for _, want := range []string{
		`requests_total{code="404",method="get",route="/api/v1/tasks/{id}"} 2`, `requests_total{code="404",method="get",route="unmatched"} 1`,
		`requests_total{code="200",method="get",route="/api/v1/tasks"} 1`, `requests_total{code="401",method="post",route="/api/v1/tasks"} 1`,
		`request_duration_seconds_count{method="unknown",route="/mcp"} 1`, `request_duration_seconds_count{method="get",route="console"} 1`,
		`requests_in_flight 0`,
	} {
		ledgertest.Until(t, want, func() bool {
			_, page := c.request(http.MethodGet, c.admin+"/metrics", "")
			if strings.Contains(strings.ToLower(page), "secret") {
				t.Fatalf("a request has chosen a label:\n%s", page)
			}
			return strings.Contains(page, "leasehold_http_"+want+"\n")
		})
	}
}

// Kubernetes removes an unready console from its Service. Operators could then not see why the gate
// is closed.
func TestConsoleStaysReadyWhenGateIsClosed(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	ctx, c := t.Context(), startConsole(t, db)
	get := func(path string) (int, string) { return c.request(http.MethodGet, c.admin+path, "") }
	operator := openStore(t, db, "operator")
	if err := operator.SetGate(ctx, "closed", store.Actor{Name: "ann", Reason: "to see"}); err != nil {
		t.Fatal(err)
	}
	// The probes are served before the first report of rules. Their results are cached, so none may precede SetGate.
	ledgertest.Until(t, "the console has reported its rules", func() bool {
		_, body := get("/readyz")
		return strings.Contains(body, `"rules":"ok"`)
	})
	for _, path := range []string{"/livez", "/readyz"} {
		if code, body := get(path); code != http.StatusOK {
			t.Errorf("%s: %d %s", path, code, body)
		}
	}
	if _, body := get("/metrics"); !strings.Contains(body, `role="console"`) || !strings.Contains(body, "pgxpool_total_conns") {
		t.Errorf("metrics: %s", body)
	}
}
