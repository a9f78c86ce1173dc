package mcpserver_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/mcpserver"
	"github.com/leasehold/leasehold/internal/testutil/exectest"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
	"github.com/leasehold/leasehold/pkg/worker"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

const settings = `
tools:
  - name: pay.refund
    kind: http
    description: Refund a charge.
    input_schema: {type: object, properties: {charge: {type: string}, amount: {type: integer}}, additionalProperties: false}
    expose: true
    repeat: allow
    config: {url: URL, capabilities: {class: none, intent_key: /charge, once_within: 1h}}
  - {name: again, kind: http, expose: true, repeat: approve, config: {url: URL, capabilities: {class: none, once_within: 1h}}}
  - {name: wire, kind: http, expose: true, config: {url: URL, capabilities: {class: none, approval: true, intent_key: /charge, once_within: 1h}}}
  - {name: brief, kind: http, expose: true, config: {url: URL, capabilities: {class: none, once_within: 1s}}}
  - {name: lookup, kind: http, expose: true, config: {url: URL, capabilities: {class: none, read_only: true}}}
  - {name: down, kind: http, expose: true, config: {url: "http://127.0.0.1:1", capabilities: {class: none, once_within: 1h}}}
  - {name: internal, kind: http, config: {url: URL, capabilities: {class: none, once_within: 1h}}}
  - {name: switch, kind: http, expose: true, config: {url: URL, capabilities: {class: none, once_within: 1h, resource_key: /id, sets_state: true}}}
  - {name: topup, kind: http, expose: true, config: {url: URL, capabilities: {class: none, once_within: 1h, resource_key: /id, intent_key: [/id, /n]}}}
  - name: card
    kind: http
    expose: true
    data: {request: {/number: encrypt, /pin: encrypt, /name: omit-from-logs}}
    config: {url: URL, capabilities: {class: none, intent_key: /number, once_within: 1h}}
data: {seal_keyset_file: KEYS/seal, open_keyset_file: KEYS/open, digest_keyset_file: KEYS/digest}
`

// users maps tokens to users.
var users = map[string]access.Person{
	"acme":     {Name: "acme", Role: access.Submitter, Scope: access.Scope{Tenants: "acme"}},
	"globex":   {Name: "globex", Role: access.Submitter, Scope: access.Scope{Tenants: "globex"}},
	"both":     {Name: "both", Role: access.Submitter, Scope: access.Scope{Tenants: "acme,globex"}},
	"reader":   {Name: "reader", Role: access.Submitter, Scope: access.Scope{Tenants: "acme", Tools: "lookup,internal"}},
	"orders":   {Name: "orders", Role: access.Submitter, Scope: access.Scope{Workflows: "order"}},
	"viewer":   {Name: "viewer", Role: access.Viewer},
	"operator": {Name: "operator", Role: access.Operator},
}

var operator = store.Actor{Name: "otto", Reason: "too much"}

// scene is the endpoint on a test ledger. Its receiver returns each request. It rejects one that has
// "reject", and drops the connection after the effect of one that has "drop".
type scene struct {
	*ledgertest.Scene

	t      *testing.T
	cfg    *config.Config
	server *httptest.Server

	mu      sync.Mutex
	effects []string
}

// setup starts the endpoint, a worker and a dispatcher.
func setup(t *testing.T) *scene {
	t.Helper()
	s := setupIdle(t, nil)
	s.startWorker()
	s.startDispatcher()
	return s
}

// allowForRaceDetector gives a request more time under the race detector, where handling a large
// argument takes seconds. In other builds, the request must fit the default of four seconds.
func allowForRaceDetector(o *mcpserver.Options) {
	if exectest.HasRaceDetector() {
		o.Wait = 25 * time.Second
	}
}

func setupIdle(t *testing.T, change func(*mcpserver.Options)) *scene {
	t.Helper()
	return setupWith(t, settings, change)
}

func setupWith(t *testing.T, settings string, change func(*mcpserver.Options)) *scene {
	t.Helper()
	s := &scene{Scene: ledgertest.New(t), t: t}
	receiver := httptest.NewServer(http.HandlerFunc(s.receive))
	t.Cleanup(receiver.Close)
	dir, keys := t.TempDir(), must(datapolicy.NewKeysets())(t)
	text := strings.NewReplacer("URL", fmt.Sprintf("%q", receiver.URL), "KEYS", dir).Replace(settings)
	for name, content := range map[string][]byte{"seal": keys.Seal, "open": keys.Open, "digest": keys.Digest, "config.yaml": []byte(text)} {
		s.check(os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	s.cfg = must(config.Load(config.Options{File: filepath.Join(dir, "config.yaml")}))(t)
	o := control.Options{Config: func() (*config.Config, error) { return s.cfg, nil }}
	for name, c := range s.capabilities() {
		entry, _ := s.cfg.Tool(name)
		tool := control.NewTool(entry, c)
		tool.SelfDescribing = entry.Kind == "mcp"
		o.Tools = append(o.Tools, tool)
	}
	options := mcpserver.Options{
		Control: control.New(s.Operator, o), Wait: 100 * time.Millisecond, Rate: 10_000, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
		Who: func(r *http.Request) (access.Person, bool) {
			p, ok := users[strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")]
			return p, ok
		},
	}
	if change != nil {
		change(&options)
	}
	s.server = httptest.NewServer(must(mcpserver.New(options))(t))
	t.Cleanup(s.server.Close)
	return s
}

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func (s *scene) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *scene) capabilities() map[string]tools.Capabilities {
	return must(config.Promises(s.cfg, runner.Builtins().Tools, tools.Deps{}))(s.t)
}

func (s *scene) startWorker() (stop func() error) {
	cfg := worker.DefaultConfig()
	cfg.PollInterval, cfg.ParkAfter = 50*time.Millisecond, 50*time.Millisecond
	cfg.Tools, cfg.Seal = s.capabilities(), must(s.cfg.Sealer(s.t.Context()))(s.t).Seal
	cfg.Tools[protocol.DescribeTool] = tools.DescribeCapabilities()
	return ledgertest.Run(s.t, must(worker.New(cfg, s.Worker, runner.Builtins().Workflows, slog.New(slog.DiscardHandler), worker.Metrics{}))(s.t))
}

func (s *scene) startDispatcher() {
	log, cfg := slog.New(slog.DiscardHandler), dispatcher.DefaultConfig()
	cfg.Poll = 50 * time.Millisecond
	registry := must(config.BuildRegistry(s.cfg, runner.Builtins().Tools, tools.Deps{Logger: log}))(s.t)
	s.t.Cleanup(func() { _ = registry.Close() })
	guarded := registry.Guarded(must(s.cfg.Guards(s.t.Context()))(s.t)).WithDescribeTool()
	ledgertest.Run(s.t, must(dispatcher.New(cfg, s.Dispatcher, guarded, log, dispatcher.Hooks{}))(s.t))
}

func (s *scene) receive(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	w.Header().Set("Content-Type", "application/json")
	if strings.Contains(string(body), "reject") {
		w.WriteHeader(http.StatusBadRequest)
	} else {
		s.mu.Lock()
		s.effects = append(s.effects, string(body))
		s.mu.Unlock()
	}
	if strings.Contains(string(body), "drop") {
		panic(http.ErrAbortHandler)
	}
	_, _ = w.Write(body)
}

// expectLedger checks the effects at the receiver, and the number of tasks that were created.
func (s *scene) expectLedger(tasks int, effects ...string) {
	s.t.Helper()
	created := s.Text(`SELECT count(*)::text FROM leasehold.agent_tasks`)
	s.mu.Lock()
	defer s.mu.Unlock()
	if created != fmt.Sprint(tasks) || !slices.Equal(s.effects, effects) {
		s.t.Errorf("%s tasks and the effects %q, want %d and %q", created, s.effects, tasks, effects)
	}
}

// post sends a request as a client of protocol 2025-06-18 does. A token may be followed by a query.
func (s *scene) post(token, method, params string, header ...string) (status int, body string) {
	token, query, _ := strings.Cut(token, "?")
	message := fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":%q,"params":%s}`, method, params)
	req, _ := http.NewRequestWithContext(s.t.Context(), http.MethodPost, s.server.URL+"?"+query, strings.NewReader(message))
	header = append(header, "Authorization", "Bearer "+token, "Content-Type", "application/json",
		"Accept", "application/json, text/event-stream", "Mcp-Protocol-Version", "2025-06-18")
	for pair := range slices.Chunk(header, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	resp, err := s.server.Client().Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	content, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(content)
}

type reply struct {
	Status, Call, Receipt, Reason, Next string
	Replayed                            bool
	TimesDone                           int `json:"times_done"`
	Result                              json.RawMessage
	Amended                             json.RawMessage `json:"amended_arguments"`

	isError bool
	text    string
}

// callAs repeats a request that a stalled machine has left unanswered, as the reply tells a model to.
func (s *scene) callAs(token, tool, arguments string) (r reply) {
	s.t.Helper()
	for range 10 {
		_, body := s.post(token, "tools/call", fmt.Sprintf(`{"name":%q,"arguments":%s}`, tool, arguments))
		var response struct {
			Result struct {
				Content []struct{ Text string }
				IsError bool
			}
		}
		if json.Unmarshal([]byte(body), &response) != nil || len(response.Result.Content) != 1 {
			return reply{text: body}
		}
		r = reply{isError: response.Result.IsError, text: response.Result.Content[0].Text}
		if err := json.Unmarshal([]byte(r.text), &r); err != nil || r.Next == "" {
			s.t.Errorf("reply %s: %v", r.text, err)
		}
		if r.Status != "unavailable" {
			break
		}
	}
	return r
}

func (s *scene) call(tool, arguments string) reply {
	s.t.Helper()
	return s.callAs("acme", tool, arguments)
}

func (r reply) id() string { return fmt.Sprintf(`{"call":%q}`, r.Call) }

// until waits for the call of a reply to have a status.
func (s *scene) until(r reply, status string) reply {
	s.t.Helper()
	if r.Call == "" {
		s.t.Fatalf("no call in %s", r.text)
	}
	s.Until(r.Call+" to be "+status, func() bool {
		r = s.call("leasehold_wait", r.id())
		return r.Status == status
	})
	return r
}

// expect checks a reply's status, and that its text has the parts.
func (s *scene) expect(r reply, status string, parts ...string) reply {
	s.t.Helper()
	isError := !slices.Contains([]string{"succeeded", "pending", "awaiting_approval", "unknown"}, status)
	if r.Status != status || r.isError != isError || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(r.text, part) }) {
		s.t.Errorf("isError %t with %.1000s\nwant %s with %q", r.isError, r.text, status, parts)
	}
	return r
}

// operation returns the newest operation of a call.
func (s *scene) operation(r reply) store.OperationView {
	s.t.Helper()
	id := must(dbquery.ReadCall(s.t.Context(), s.Operator.Pool(), r.Call))(s.t).OperationID
	return must(s.Operator.GetOperation(s.t.Context(), cmp.Or(id, protocol.OperationID("none"))))(s.t)
}

func (s *scene) approval(r reply) store.Approval {
	s.t.Helper()
	op := s.operation(s.until(r, "awaiting_approval"))
	return store.Approval{OperationID: op.OperationID, Digest: op.Digest, ValidFor: time.Hour, Actor: operator}
}

func (s *scene) approve(r reply) {
	s.t.Helper()
	s.check(s.Operator.ApproveOperation(s.t.Context(), s.approval(r)))
}

// untilEnded waits until no run is live.
func (s *scene) untilEnded() {
	s.t.Helper()
	s.Until("the runs to end", func() bool {
		return s.Text(`SELECT count(*)::text FROM leasehold.agent_runs WHERE finished_at IS NULL`) == "0"
	})
}

const refund = `{"amount":900,"charge":"ch_1"}`
