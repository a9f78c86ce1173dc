package lab

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"time"
)

// Payments is a running examples/payments service.
type Payments struct {
	*Process
	URL string
}

// Payment is an entry in the ledger of the payments service.
type Payment struct {
	At          time.Time `json:"at"`
	Kind        string    `json:"kind"` // "arrival" or "effect"
	OperationID string    `json:"operation_id"`
	RunID       string    `json:"run_id"`
	EffectID    string    `json:"effect_id"`
}

// StartPayments starts the payments service and waits until it listens. [Programs.Extra] must
// include "./examples/payments".
func (w *World) StartPayments(ledgerFile string) Payments {
	w.T.Helper()
	p := w.StartOther("payments", "-addr", "127.0.0.1:0", "-ledger", ledgerFile)
	return Payments{p, p.AwaitLog(`http://127\.0\.0\.1:\d+`)}
}

// Arm arms a fault, given as the JSON body of POST /faults.
func (p Payments) Arm(fault string) {
	p.w.T.Helper()
	p.request(http.MethodPost, "/faults", fault)
}

// Ledger returns all entries of the service's ledger.
func (p Payments) Ledger() []Payment {
	p.w.T.Helper()
	var ledger struct{ Entries []Payment }
	if err := json.Unmarshal(p.request(http.MethodGet, "/ledger", ""), &ledger); err != nil {
		p.w.T.Fatalf("decode the payments ledger: %v", err)
	}
	return ledger.Entries
}

func (p Payments) request(method, path, body string) []byte {
	p.w.T.Helper()
	req, err := http.NewRequestWithContext(p.w.Ctx, method, p.URL+path, strings.NewReader(body))
	if err != nil {
		p.w.T.Fatal(err)
	}
	client := &http.Client{Timeout: Limit, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		p.w.T.Fatal(err)
	}
	defer resp.Body.Close()
	response, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		p.w.T.Fatalf("%s %s: %s: %s (%v)", method, path, resp.Status, response, err)
	}
	return response
}
