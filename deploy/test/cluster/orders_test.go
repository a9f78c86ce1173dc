//go:build k8s

package cluster_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// bank is the remote service. It deduplicates by key, so a second effect shows as a second key for one order.
type bank struct {
	*httptest.Server

	mu     sync.Mutex        // guards all below
	orders map[string]string // by idempotency key
	token  string            // of the latest charge
}

func startBank(t *testing.T) *bank {
	t.Helper()
	b := &bank{orders: map[string]string{}}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/charges", func(w http.ResponseWriter, r *http.Request) {
		var charge struct{ Order, Card string }
		if err := json.NewDecoder(r.Body).Decode(&charge); err != nil || charge.Card != "4242" {
			http.Error(w, "the card was not decrypted", http.StatusBadRequest)
			return
		}
		b.mu.Lock()
		b.orders[r.Header.Get("Idempotency-Key")], b.token = charge.Order, r.Header.Get("Authorization")
		b.mu.Unlock()
		pause(r.Context(), 200*time.Millisecond) // keeps calls in flight during each disruption
		fmt.Fprintf(w, `{"id": %q}`, charge.Order)
	})
	mux.HandleFunc("GET /v1/charges/by-key/{key...}", func(w http.ResponseWriter, r *http.Request) {
		b.mu.Lock()
		defer b.mu.Unlock()
		if order, found := b.orders[r.PathValue("key")]; found {
			fmt.Fprintf(w, `{"id": %q}`, order)
			return
		}
		http.NotFound(w, r)
	})
	b.Server = httptest.NewServer(mux)
	t.Cleanup(b.Close)
	return b
}

// charges returns the number of effects by order, and the latest credential.
func (b *bank) charges() (byOrder map[string]int, token string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	byOrder = map[string]int{}
	for _, order := range b.orders {
		byOrder[order]++
	}
	return byOrder, b.token
}

// load submits orders through the CLI in the console's pod. It repeats a batch until it is accepted.
type load struct {
	accepted atomic.Int64 // orders 0 to accepted-1
	finish   atomic.Bool
	done     chan struct{}
}

func startLoad(t *testing.T, n *node) *load {
	t.Helper()
	const batch = 4
	l := &load{done: make(chan struct{})}
	submit := func(first int64) error {
		var tasks strings.Builder
		for i := first; i < first+batch; i++ {
			fmt.Fprintf(&tasks, `{"task_id": "order-%[1]d", "workflow": "plan", "input": {"steps": [`+
				`{"id": "charge", "tool": "charge", "request": {"order": "order-%[1]d", "card": "4242"}}]}}`+"\n", i)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		consoles := n.find("leasehold-console")
		if len(consoles) == 0 {
			return errors.New("no console is running")
		}
		p := slices.MinFunc(consoles, func(a, b *pod) int { return a.ip.Compare(b.ip) }) // the oldest
		cmd := exec.CommandContext(ctx, "sh", n.root(p, p.Spec.Containers[0])+".sh", "/leasehold", "task", "create", "-f", "-", "--actor", "load")
		cmd.Stdin = strings.NewReader(tasks.String())
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %.200s", err, out)
		}
		return nil
	}
	t.Cleanup(func() { <-l.done })
	go func() {
		defer close(l.done)
		for pause(t.Context(), 500*time.Millisecond) {
			if err := submit(l.accepted.Load()); err != nil {
				t.Logf("load: %v", err)
				continue
			}
			l.accepted.Add(batch)
			if l.finish.Load() {
				return
			}
		}
	}()
	return l
}

// stop ends the load after an accepted batch, and returns the number of orders.
func (l *load) stop(t *testing.T) int {
	t.Helper()
	l.finish.Store(true)
	select {
	case <-l.done:
	case <-time.After(waitLimit):
		t.Fatal("the last batch was not accepted")
	}
	return int(l.accepted.Load())
}
