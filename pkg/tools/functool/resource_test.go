package functool_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
)

// sender calls a tool as a dispatcher does.
type sender struct {
	tool tools.Tool
	log  strings.Builder
}

func newSender[In, Out any](t *testing.T, fn functool.Func[In, Out]) *sender {
	t.Helper()
	s := new(sender)
	adapter, capabilities, err := functool.Define("tool", functool.Options{}, fn).Factory().New("tool", nil, tools.Deps{Logger: s.logger()})
	if err != nil {
		t.Fatal(err)
	}
	s.tool = tools.Tool{Kind: functool.Kind, Adapter: adapter, Capabilities: capabilities}
	return s
}

func (s *sender) logger() *slog.Logger { return slog.New(slog.NewTextHandler(&s.log, nil)) }

func (s *sender) send(req tools.Request) sending.Verdict {
	return sending.Call(context.Background(), s.logger(), s.tool, req, sending.NewDeadline(func() time.Duration { return 0 }, time.Hour, 0))
}

func (s *sender) call(body string) sending.Verdict {
	return s.send(tools.Request{Body: []byte(body), Attempt: 1})
}

func (s *sender) stop() {
	if closer, ok := s.tool.Adapter.(io.Closer); ok {
		_ = closer.Close()
	}
}

func TestResourceIsOpenFromItsFirstCallUntilItsLastToolStops(t *testing.T) {
	t.Parallel()
	var events string
	pool := functool.NewResource(func(ctx context.Context) (func() error, error) {
		events += "open "
		return ctx.Err, nil
	}, func(func() error) { events += "close " })
	fn := functool.With(pool, func(_ context.Context, ended func() error, n int) (int, error) { return n, ended() })
	dispatcher, reconciler := newSender(t, fn), newSender(t, fn)
	newSender(t, fn).stop()
	expect := func(want string) {
		t.Helper()
		if events != want {
			t.Fatalf("the events are %q, want %q", events, want)
		}
	}
	expect("")
	var calls sync.WaitGroup
	for _, s := range []*sender{dispatcher, dispatcher, reconciler} {
		calls.Go(func() { s.call("1") })
	}
	calls.Wait()
	dispatcher.stop()
	if v := reconciler.call("1"); v.Kind != tools.Succeeded {
		t.Errorf("a call after the other role has stopped: %s", v.Evidence)
	}
	expect("open ")
	reconciler.stop()
	expect("open close ")
	_, _ = fn(t.Context(), 1)
	expect("open close open close ")
}

func TestCallWaitsWhileItsResourceCannotBeOpened(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		opens, closes := 0, 0
		pool := functool.NewResource(func(ctx context.Context) (int, error) {
			opens++
			switch opens {
			case 1:
				return 0, errors.New("refused")
			case 2: // it succeeds too late, with a context that has ended
				<-ctx.Done()
			case 3:
				panic("no settings")
			}
			return opens, nil
		}, func(int) { closes++ })
		s := newSender(t, functool.With(pool, func(_ context.Context, opened, _ int) (int, error) { return opened, nil }))
		defer s.stop()
		if got := fmt.Sprintf("%s %s %s %s", s.call("1").Kind, s.call("1").Kind, s.call("1").Kind, s.call("1").Result); got != "not_executed not_executed not_executed 4" || closes != 1 {
			t.Errorf("the calls gave %s, with %d closes", got, closes)
		}
	})
}

func TestStuckResourceDoesNotStopTheExit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pool := functool.NewResource(func(context.Context) (int, error) { return 0, nil }, func(int) { <-t.Context().Done() })
		s := newSender(t, functool.With(pool, func(_ context.Context, _, n int) (int, error) { return n, nil }))
		s.call("1")
		if closer, ok := s.tool.Adapter.(io.Closer); !ok || closer.Close() == nil {
			t.Error("the stuck resource was not reported")
		}
	})
}

// rotating is a tool whose resource is the key in a file. A call returns the key's last character.
type rotating struct {
	*sender

	t      *testing.T
	key    tools.Secret
	closed chan string   // gets each closed key
	finish chan struct{} // ends a call with the input true
}

// newRotating starts with the key "secret-1". The key "invalid" cannot be opened, and closing "panics" panics.
func newRotating(t *testing.T) *rotating {
	t.Helper()
	r := &rotating{t: t, key: tools.Secret{File: filepath.Join(t.TempDir(), "key")}, closed: make(chan string, 10), finish: make(chan struct{})}
	r.write("secret-1")
	client := functool.NewResource(func(ctx context.Context) (string, error) {
		key, err := r.key.Read(ctx)
		if key == "invalid" {
			return "", errors.New("refused")
		}
		return key, err
	}, func(key string) {
		r.closed <- key
		if key == "panics" {
			panic("cannot close " + key)
		}
	})
	r.sender = newSender(t, functool.With(client, func(_ context.Context, key string, slow bool) (string, error) {
		if slow {
			<-r.finish
		}
		return key[len(key)-1:], nil
	}))
	return r
}

func (r *rotating) write(key string) {
	r.t.Helper()
	if err := os.WriteFile(r.key.File, []byte(key), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

// expect makes a call, and checks its outcome and the keys that were closed since the last check.
func (r *rotating) expect(want string) {
	r.t.Helper()
	v := r.call("false")
	synctest.Wait()
	var closed []string
	for len(r.closed) > 0 {
		closed = append(closed, <-r.closed)
	}
	if got := fmt.Sprintf("%s %s, closed %s", v.Kind, string(v.Result), closed); got != want {
		r.t.Errorf("got %s, want %s", got, want)
	}
}

func TestRotatedSecretReplacesTheResourceAfterItsLastCall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRotating(t)
		slow := make(chan sending.Verdict)
		go func() { slow <- r.call("true") }()
		synctest.Wait()
		r.write("secret-2")
		r.expect(`succeeded "2", closed []`)
		close(r.finish)
		if v := <-slow; string(v.Result) != `"1"` {
			t.Errorf("the running call gave %s %s", v.Kind, v.Result)
		}
		r.expect(`succeeded "2", closed [secret-1]`)
		r.stop()
		if len(r.closed) != 1 {
			t.Errorf("the stop closed %d values", len(r.closed))
		}
	})
}

func TestResourceOutlastsAFaultyRotation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRotating(t)
		for _, step := range []struct{ key, want string }{
			{"secret-1", `succeeded "1", closed []`},
			{"", `succeeded "1", closed []`}, // the file is being rewritten
			{"secret-1\n", `succeeded "1", closed []`},
			{"invalid", `not_executed , closed [secret-1]`},
			{"panics", `succeeded "s", closed []`},
			{"secret-2", `succeeded "2", closed [panics]`},
		} {
			r.write(step.key)
			r.expect(step.want)
		}
		r.stop()
		if log := r.log.String(); !strings.Contains(log, "cannot close ***") {
			t.Errorf("the log has %q", log)
		}
	})
}

func TestSecretIsRereadAndNeverStoredOrLogged(t *testing.T) {
	t.Parallel()
	key := tools.Secret{File: filepath.Join(t.TempDir(), "key")}
	password := tools.Secret{File: filepath.Join(t.TempDir(), "password")} // only the resource reads it
	if err := os.WriteFile(password.File, []byte("hunter2>pool"), 0o600); err != nil {
		t.Fatal(err)
	}
	var read string
	s := newSender(t, functool.With(functool.NewResource(password.Read, nil), func(ctx context.Context, first, ending string) (string, error) {
		read, _ = key.Read(ctx)
		text := first + " " + read
		if ending == "panic" {
			panic(text)
		}
		return text, map[string]error{"error": errors.New(text), "rejection": functool.Reject(text)}[ending]
	}))
	for _, ending := range []string{"result", "error", "rejection", "panic"} {
		if err := os.WriteFile(key.File, []byte("hunter2<"+ending+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		v := s.call(`"` + ending + `"`)
		kept := fmt.Sprintf("%s %s %s %s", v.Result, v.Evidence, v.Detail, &s.log)
		if read != "hunter2<"+ending || strings.Contains(kept, "hunter2") || !strings.Contains(kept, "*** ***") {
			t.Errorf("with a %s, the function read %q, and this is kept: %s", ending, read, kept)
		}
	}
	if err := (tools.Secret{}).Validate(); err == nil || !strings.Contains(err.Error(), "value_file") {
		t.Errorf("an empty secret gives %v", err)
	}
}
