package sending_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
)

func TestLongCallRecordsHowLongItCanStillAct(t *testing.T) {
	t.Parallel()
	const minute = time.Minute
	long := functool.Options{Timeout: 10 * minute}
	for name, c := range map[string]struct {
		options           functool.Options
		raises, cancelled time.Duration
		ended             tools.Ending
		left              time.Duration
	}{
		"it raises at once":       {long, 0, time.Hour, tools.EndedWithError, 11 * minute},
		"it raises later":         {long, 5 * minute, time.Hour, tools.EndedWithError, 10 * minute},
		"an explicit max_request": {functool.Options{Timeout: 10 * minute, MaxRequest: 20 * minute}, 5 * minute, time.Hour, tools.EndedWithError, 20 * minute},
		"it reaches its timeout":  {long, time.Hour, time.Hour, tools.EndedByTimeout, 10 * minute},
		"it is cancelled":         {long, time.Hour, 2 * minute, "", 10 * minute},
		"a usual claim":           {functool.Options{}, 0, time.Hour, tools.EndedWithError, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			adapter, capabilities, err := functool.New("render", c.options, func(ctx context.Context, _ struct{}) (string, error) {
				select {
				case <-ctx.Done():
				case <-time.After(c.raises):
				}
				return "", errors.New("broken")
			}).New("render", nil, tools.Deps{})
			if err != nil {
				t.Fatal(err)
			}
			tool := tools.Tool{Adapter: adapter, Capabilities: capabilities}
			ctx, stop := context.WithTimeout(t.Context(), c.cancelled)
			defer stop()
			began := time.Now()
			deadline := sending.CallDeadline(func() time.Duration { return time.Since(began) }, tool, minute, 5*time.Second)
			v := sending.Call(ctx, slog.New(slog.DiscardHandler), tool, tools.Request{Body: []byte(`{}`), Attempt: 1}, deadline)
			var got struct {
				Ended  tools.Ending
				Window map[string]int64
			}
			if err := json.Unmarshal(v.Evidence, &got); err != nil || got.Ended != c.ended || got.Window["left_ms"]/1000 != int64(c.left.Seconds()) {
				t.Errorf("%s: evidence %s, want %q and %s", name, v.Evidence, c.ended, c.left)
			}
			if strings.Contains(v.Detail, "timeout setting") != (c.ended == tools.EndedByTimeout) {
				t.Errorf("%s: detail %q", name, v.Detail)
			}
		})
	}
}

func TestRepeatableCallRecordsWhetherItWasAnswered(t *testing.T) {
	t.Parallel()
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, err := strconv.Atoi(r.URL.Path[1:])
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(status)
	}))
	t.Cleanup(service.Close)
	// requests hides the client's error, as many SDKs do.
	requests := func(path string) func(context.Context) error {
		return func(ctx context.Context) error {
			req, _ := http.NewRequestWithContext(ctx, http.MethodDelete, service.URL+path, nil)
			if response, err := service.Client().Do(req); err == nil {
				_ = response.Body.Close()
			}
			return errors.New("the request failed")
		}
	}
	fails := func(err error) func(context.Context) error {
		return func(context.Context) error { return fmt.Errorf("save: %w", err) }
	}
	for name, c := range map[string]struct {
		do       func(context.Context) error
		answered bool
	}{
		"an error response":    {requests("/503"), true},
		"a refused connection": {fails(&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}), true},
		"a lost response":      {requests("/hang-up"), false},
		"a timeout":            {fails(context.DeadlineExceeded), false},
		"a broken connection":  {fails(&net.OpError{Op: "read", Err: syscall.ECONNRESET}), false},
		"a driver's EOF":       {fails(io.ErrUnexpectedEOF), false},
	} {
		adapter, capabilities, err := functool.New("save", functool.Options{Repeatable: true}, func(ctx context.Context, _ struct{}) (string, error) {
			return "", c.do(ctx)
		}).New("save", nil, tools.Deps{})
		if err != nil {
			t.Fatal(err)
		}
		tool := tools.Tool{Adapter: adapter, Capabilities: capabilities}
		deadline := sending.CallDeadline(func() time.Duration { return 0 }, tool, time.Minute, 5*time.Second)
		v := sending.Call(t.Context(), slog.New(slog.DiscardHandler), tool, tools.Request{Body: []byte(`{}`), Attempt: 1}, deadline)
		var got struct {
			Answered bool
			Window   map[string]int64
		}
		if err := json.Unmarshal(v.Evidence, &got); err != nil || got.Answered != c.answered || got.Window["left_ms"] != 60_000 || !v.Stranded {
			t.Errorf("%s: evidence %s, counts towards a pause: %t", name, v.Evidence, v.Stranded)
		}
	}
}
