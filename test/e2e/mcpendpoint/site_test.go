//go:build release

package mcpendpoint_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// The receiver deduplicates nothing. The timeouts let a test hold a request there.
const toolSettings = `
tools:
  - name: payments.refund
    kind: http
    description: Refund a charge.
    input_schema: &schema {type: object, properties: {charge: {type: string}, amount: {type: integer}}, required: [charge, amount]}
    expose: true
    repeat: allow
    config:
      url: RECEIVER
      timeout: 50s
      query: {url: RECEIVER}
      capabilities: {class: operation_query, max_request: 50s, intent_key: /charge, once_within: 1h}
  - name: payments.wire
    kind: http
    input_schema: *schema
    expose: true
    config: {url: RECEIVER, timeout: 50s, capabilities: {class: none, approval: true, intent_key: /charge, once_within: 1h}}
`

// receiver is the remote service. Each scenario uses its own charge.
type receiver struct {
	*lab.Tool

	// afterEffect maps a charge to a func(*lab.Arrival) that runs before the response.
	afterEffect sync.Map
	// hidden has the operations whose queries fail.
	hidden sync.Map
}

func chargeOf(a lab.Arrival) string {
	var body arguments
	json.Unmarshal(a.Body, &body)
	return body.Charge
}

func startReceiver(t *testing.T) *receiver {
	r := &receiver{Tool: lab.NewTool(t)}
	r.Change(func(f *lab.Tool) {
		f.Committed = func(a *lab.Arrival) {
			if do, ok := r.afterEffect.Load(chargeOf(*a)); ok {
				do.(func(*lab.Arrival))(a)
			}
		}
		f.Lookup = func(w http.ResponseWriter, id protocol.OperationID) bool {
			_, hidden := r.hidden.Load(id)
			if hidden {
				w.WriteHeader(http.StatusInternalServerError)
			}
			return hidden
		}
	})
	return r
}

// effects counts requests, because each has an effect.
func (r *receiver) effects(charge string) (n int) {
	for _, a := range r.All() {
		if chargeOf(a) == charge {
			n++
		}
	}
	return n
}

// site is a worker, a dispatcher, a reconciler and two consoles.
type site struct {
	*lab.World

	receiver *receiver
	model    *modeltest.Server
	consoles []*lab.Process
	replicas []string
	// tokens has the role operator under that name, and a submitter for each client, which has its own rate limit.
	tokens map[string]string
}

func startSite(t *testing.T, clients []client) *site {
	t.Helper()
	s := &site{World: labtest.New(t, &programs), receiver: startReceiver(t), model: startModel(t), tokens: map[string]string{}}
	var entries string
	addToken := func(name string, args ...string) {
		made := s.Leasehold(nil, append([]string{"console", "new-token", name}, args...)...)
		s.tokens[name] = strings.TrimSpace(made.Must(t))
		entries += made.Errors
	}
	addToken("operator", "operator")
	for _, c := range clients {
		addToken(c.name, "submitter", "--tenants", "acme", "--workflows", "plan", "--tools", "payments.refund,payments.wire")
	}
	file := s.File(lab.BaseSettings + strings.ReplaceAll(toolSettings, "RECEIVER", encode(s.receiver.URL+"/effects")) +
		fmt.Sprintf("console: {listen: '127.0.0.1:0', tokens: %q}\n", entries))
	var roles []*lab.Process
	for _, role := range []string{"worker", "dispatcher", "reconciler"} {
		roles = append(roles, s.Start(role, lab.WithFile(file), lab.LongLeases(),
			lab.Set("dispatcher.drain_timeout", "55s"), lab.Set("reconciler.drain_timeout", "55s")))
	}
	for range 2 {
		p := s.StartOther("leasehold", "console", "--config", file, "--set", "database.dsn="+s.DB.DSN("operator"))
		s.consoles, s.replicas = append(s.consoles, p), append(s.replicas, p.AwaitLog(`http://127\.0\.0\.1:\d+`))
	}
	for _, p := range roles {
		p.Ready()
	}
	return s
}

// fetch makes a request, and returns the body of its successful response.
func fetch(t *testing.T, method, url, token, body string) []byte {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	check(t, err)
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: lab.Limit}).Do(req)
	check(t, err)
	defer resp.Body.Close()
	content, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s %s: %s, %v\n%s", method, url, resp.Status, err, content)
	}
	return content
}
