//go:build suite

package acceptance_test

import (
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/acceptance/internal/holding"
	"github.com/leasehold/leasehold/test/lab"
)

// holder controls a process that makes protected calls on command.
type holder struct {
	t    *testing.T
	w    *lab.World
	name string
	cmd  *exec.Cmd

	in        io.WriteCloser
	responses chan holding.Response

	run      protocol.RunID
	lease    protocol.Lease
	revision protocol.Revision
	ttl      time.Duration
}

// startHolder starts a holder with the application_name name. An empty dsn selects the worker's.
func startHolder(t *testing.T, w *lab.World, name, dsn string, run protocol.RunID, ttl time.Duration) *holder {
	t.Helper()
	if dsn == "" {
		dsn = w.DB.DSN("worker")
	}
	h := &holder{t: t, w: w, name: name, run: run, ttl: ttl, responses: make(chan holding.Response, 16)}
	h.lease.RunID = run
	h.cmd = exec.Command(w.Program("holder"))
	h.cmd.Env = append(os.Environ(), "LEASEHOLD_DATABASE_DSN="+dsn, "HOLDER_NAME="+name)
	h.cmd.Stderr = t.Output()
	var err error
	if h.in, err = h.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	out, err := h.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := h.cmd.Start(); err != nil {
		t.Fatalf("start holder: %v", err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for d := json.NewDecoder(out); ; {
			var a holding.Response
			if d.Decode(&a) != nil {
				break
			}
			h.responses <- a
		}
		_ = h.cmd.Wait() // the cleanup kills it
	}()
	t.Cleanup(func() {
		_ = h.cmd.Process.Kill()
		<-ended
	})
	h.do("open", nil)
	return h
}

// send requests a call without waiting for its result.
func (h *holder) send(do string, change func(*holding.Command)) {
	h.t.Helper()
	c := holding.Command{
		Do: do, Lease: h.lease, Expected: h.revision, Call: protocol.NewCallID(), TTLMS: h.ttl.Milliseconds(),
		Payload: json.RawMessage(`{"by":"` + h.name + `"}`),
	}
	if do == string(store.WritePlan) {
		c.Operations = []store.NewOperation{unsentOperation(h.t, h.run, "written")}
	}
	if change != nil {
		change(&c)
	}
	line, err := json.Marshal(c)
	if err != nil {
		h.t.Fatal(err)
	}
	if _, err := h.in.Write(append(line, '\n')); err != nil {
		h.t.Fatalf("tell %s: %v", h.name, err)
	}
}

// response waits for the result of the next call.
func (h *holder) response() holding.Response {
	h.t.Helper()
	select {
	case a := <-h.responses:
		return a
	case <-time.After(lab.Limit):
		h.t.Fatalf("%s did not answer in %s", h.name, lab.Limit)
		return holding.Response{}
	}
}

// do makes a call, and updates the holder's revision if it succeeds.
func (h *holder) do(do string, change func(*holding.Command)) holding.Response {
	h.t.Helper()
	h.send(do, change)
	a := h.response()
	if a.Outcome == "ok" {
		h.revision = a.Revision
	}
	return a
}

// acquire takes the run's lease, which must be free or expired.
func (h *holder) acquire() {
	h.t.Helper()
	a := h.do("acquire", nil)
	if a.Outcome != "ok" {
		h.t.Fatalf("%s acquires: %+v", h.name, a)
	}
	h.lease = a.Lease
}

func (h *holder) signal(s syscall.Signal) {
	h.t.Helper()
	if err := h.cmd.Process.Signal(s); err != nil {
		h.t.Fatalf("signal %s: %v", h.name, err)
	}
}

// stop sends SIGSTOP and waits until the process has stopped.
func (h *holder) stop() {
	h.t.Helper()
	h.signal(syscall.SIGSTOP)
	h.w.Until(h.name+" is stopped", func() bool { return lab.Stopped(h.cmd.Process.Pid) })
}

func (h *holder) resume() { h.t.Helper(); h.signal(syscall.SIGCONT) }

// waiting reports whether the named holder is blocked on a lock, and by which applications.
func waiting(w *lab.World, name string) (blocked bool, by string) {
	by = w.Text(`SELECT coalesce(string_agg(DISTINCT coalesce(nullif(b.application_name, ''), 'the test'), ','), '')
		FROM pg_stat_activity a CROSS JOIN LATERAL unnest(pg_blocking_pids(a.pid)) AS p(pid)
		LEFT JOIN pg_stat_activity b ON b.pid = p.pid
		WHERE a.datname = current_database() AND a.application_name LIKE $1 || '%' AND a.wait_event_type = 'Lock'`, name)
	return by != "", by
}

// unsentOperation builds an operation for a tool that no dispatcher has.
func unsentOperation(t *testing.T, run protocol.RunID, step string) store.NewOperation {
	t.Helper()
	body, digest, err := protocol.DigestRequest([]byte(`{"amount":1}`))
	if err != nil {
		t.Fatal(err)
	}
	return store.NewOperation{
		ID: lab.OpID(run, step), StepID: protocol.StepID(step), EffectVersion: 1, Tool: "unserved", Digest: digest,
		Body: body, Capabilities: lab.Keyed().Snapshot(),
	}
}
