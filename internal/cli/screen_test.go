package cli_test

import (
	"context"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/creack/pty"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

// terminal is a command on a real terminal.
type terminal struct {
	t    *testing.T
	file io.ReadWriteCloser
	cmd  *exec.Cmd

	mu    sync.Mutex // guards shown and grown
	shown strings.Builder
	grown chan struct{}
}

func onTerminal(t *testing.T, bin string, db *pgtest.DB, args ...string) *terminal {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(stop)
	cmd := exec.CommandContext(ctx, filepath.Join(bin, "leasehold"), args...)
	cmd.Env = []string{"LEASEHOLD_DATABASE_DSN=" + db.DSN("operator"), "NO_COLOR=1", "TERM=xterm", "HOME=" + t.TempDir()}
	cmd.Dir = t.TempDir()
	file, err := pty.StartWithSize(cmd, &pty.Winsize{Rows: 30, Cols: 120})
	if err != nil {
		t.Fatal(err)
	}
	term := &terminal{t: t, file: file, cmd: cmd, grown: make(chan struct{}, 1)}
	t.Cleanup(func() { _ = file.Close() })
	go func() {
		buf := make([]byte, 4096)
		for {
			n, err := file.Read(buf)
			term.mu.Lock()
			term.shown.Write(buf[:n])
			term.mu.Unlock()
			select {
			case term.grown <- struct{}{}:
			default:
			}
			if err != nil {
				return
			}
		}
	}()
	return term
}

// waitFor waits until the terminal has shown text.
func (x *terminal) waitFor(text string) {
	x.t.Helper()
	limit := time.NewTimer(50 * time.Second)
	defer limit.Stop()
	for {
		x.mu.Lock()
		shown := x.shown.String()
		x.mu.Unlock()
		if strings.Contains(shown, text) {
			return
		}
		select {
		case <-x.grown:
		case <-limit.C:
			x.t.Fatalf("no %q in %q", text, shown)
		}
	}
}

func TestWatchAndTopRedrawOnTerminal(t *testing.T) {
	t.Parallel()
	bin := buildLeasehold(t)
	t.Run("a run is watched in place until it ends", func(t *testing.T) { watchOnTerminal(t, bin) })
	t.Run("top goes on until q and gives the terminal back", func(t *testing.T) { topOnTerminal(t, bin) })
}

func watchOnTerminal(t *testing.T, bin string) {
	t.Parallel()
	db := pgtest.New(t)
	operator, worker := openStore(t, db, "operator"), openStore(t, db, "worker")
	made, err := operator.CreateTasks(t.Context(), store.Actor{Name: "ann"}, []store.NewTask{{
		TaskID: "order-1", Workflow: "plan", Input: []byte(`{"steps":[{"id":"charge","tool":"x","request":{}}]}`),
	}})
	if err != nil || made[0].Err != nil {
		t.Fatal(err, made)
	}
	x := onTerminal(t, bin, db, "run", "watch", made[0].RunID.String(), "--interval", "100ms")
	x.waitFor("pending · queued")
	x.waitFor("0 of 1 steps")
	got, err := worker.AcquireRuns(t.Context(), store.AcquireRequest{
		Owners: []protocol.Owner{protocol.NewOwner()}, Workflows: []string{"plan"}, Queues: []string{"default"}, TTL: time.Minute,
	})
	if err != nil || len(got) != 1 {
		t.Fatal(err, got)
	}
	x.waitFor("executing · epoch 1")
	x.waitFor("A\r\x1b[J") // the frame is redrawn
	if _, err := worker.CompleteRun(t.Context(), got[0].Lease, got[0].Revision, []byte(`{}`), store.WriteOptions{TTL: time.Minute}); err != nil {
		t.Fatal(err)
	}
	x.waitFor("succeeded · ")
	if err := x.cmd.Wait(); err != nil {
		t.Error(err)
	}
}

func topOnTerminal(t *testing.T, bin string) {
	t.Parallel()
	db := pgtest.New(t)
	operator := openStore(t, db, "operator")
	x := onTerminal(t, bin, db, "top", "--interval", "1s")
	x.waitFor("\x1b[?1049h")
	x.waitFor("the inbox is empty")
	x.waitFor("0 queued")
	if _, err := operator.CreateTasks(t.Context(), store.Actor{Name: "ann"}, []store.NewTask{{
		TaskID: "order-1", Workflow: "plan", Input: []byte(`{"steps":[]}`),
	}}); err != nil {
		t.Fatal(err)
	}
	x.waitFor("1 queued")
	x.waitFor("writes/s")
	if _, err := x.file.Write([]byte("q")); err != nil {
		t.Fatal(err)
	}
	x.waitFor("\x1b[?1049l")
	if err := x.cmd.Wait(); err != nil {
		t.Error(err)
	}
}

func openStore(t *testing.T, db *pgtest.DB, role string) *store.Store {
	t.Helper()
	st, err := store.Open(t.Context(), store.Config{DSN: db.DSN(role)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(st.Close)
	return st
}

// buildLeasehold returns the folder of the real binary.
func buildLeasehold(t *testing.T) string {
	t.Helper()
	programs := lab.Programs{Root: "../..", Fast: true}
	return programs.Folder(t, "leasehold")
}
