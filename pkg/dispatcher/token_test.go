package dispatcher_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

// An outage of the token endpoint must not make the whole queue unknown. That matters most for a
// tool whose unknown operations need manual review.
func TestOperationsStayPreparedWhileTokenEndpointIsDown(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var up atomic.Bool
	login := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !up.Load() {
			http.Error(w, "down", http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprint(w, `{"access_token": "a-token-of-a-test", "token_type": "Bearer", "expires_in": 3600}`)
	}))
	t.Cleanup(login.Close)
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("the client's secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	bodies := make([]string, 30)
	for i := range bodies {
		bodies[i] = `{"amount":1}`
	}
	ids := b.Plan("pay", unkeyed(), bodies...)
	tool := b.tool(t, "pay", unkeyed(), 2, func(c *httptool.Config) {
		c.Auth.OAuth2 = &httptool.OAuth2{TokenURL: login.URL, ClientID: "us", ClientSecretFile: secret}
	})
	ledgertest.Run(t, b.dispatcher(t, fast(), nil, tool))
	b.Until("three pauses", func() bool { b.events.mu.Lock(); defer b.events.mu.Unlock(); return len(b.events.pauses) >= 3 })
	if n := b.events.outcome("pay", "not_sent"); n == 0 || n > 12 || b.events.outcome("pay", "unknown") > 0 {
		t.Errorf("%d were not sent, want only a few probes", n)
	}
	up.Store(true)
	left := func(status protocol.OperationStatus) (n int) {
		for _, id := range ids {
			if b.Status(id) == status {
				n++
			}
		}
		return n
	}
	b.Until("the queue is empty", func() bool {
		return left(protocol.OperationPrepared)+left(protocol.OperationDispatching) == 0
	})
	// The operations that got no token are recorded as not sent, so a reconciler can send them.
	if basis := b.Text(`SELECT string_agg(DISTINCT basis, ',') FROM leasehold.operation_journal WHERE to_status = 'unknown'`); basis != "not_sent" {
		t.Errorf("basis %q", basis)
	}
	if n := left(protocol.OperationSucceeded); n < 15 || n == len(ids) {
		t.Errorf("%d succeeded", n)
	}
	if kept := b.Text(`SELECT count(*)::text FROM leasehold.operation_journal j WHERE to_jsonb(j)::text LIKE '%a-token-of%' OR to_jsonb(j)::text LIKE '%client''s secret%'`); kept != "0" {
		t.Error("a secret is in the ledger")
	}
}
