package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// payments is the address of the example payments service.
type payments string

// startPayments starts the service with a paid order 4711. It holds back its response to the first refund.
func (s *scene) startPayments(ctx context.Context) (payments, error) {
	program := filepath.Join(s.dir, "payments")
	build := exec.CommandContext(ctx, "go", "build", "-buildvcs=false", "-o", program, "github.com/leasehold/leasehold/examples/payments")
	if output, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the payments service: %w\n%s", err, output)
	}
	out, err := s.start(exec.CommandContext(ctx, program, "-addr", "127.0.0.1:0", "-ledger", program+".jsonl"))
	if err != nil {
		return "", err
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		return "", fmt.Errorf("start the payments service: %w", err)
	}
	p := payments(strings.TrimPrefix(strings.TrimSpace(line), "listening on http://"))
	if _, err := p.send(ctx, http.MethodPost, "/charges", `{"amount":4900}`); err != nil {
		return "", err
	}
	_, err = p.send(ctx, http.MethodPost, "/faults", `{"endpoint":"refunds","fault":"hold_answer"}`)
	return p, err
}

// refunds counts the refunds in the service's own ledger.
func (p payments) refunds(ctx context.Context) (n int, err error) {
	var ledger struct {
		Entries []struct{ Kind, Endpoint string }
	}
	body, err := p.send(ctx, http.MethodGet, "/ledger", "")
	if err == nil {
		err = json.Unmarshal(body, &ledger)
	}
	for _, e := range ledger.Entries {
		if e.Kind == "effect" && e.Endpoint == "refunds" {
			n++
		}
	}
	return n, err
}

func (p payments) send(ctx context.Context, method, path, body string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+string(p)+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Idempotency-Key", "4711") // a charge's key is its order
	resp, err := (&http.Client{Timeout: time.Minute}).Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("payments: %s %s: %s", method, path, resp.Status)
	}
	return io.ReadAll(resp.Body)
}
