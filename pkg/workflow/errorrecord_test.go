package workflow_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
)

type apiError struct {
	Response *http.Response
	Details  map[string]int
	code     int
	retryAt  time.Time
	cause    error
}

func (e *apiError) Error() string { return "api error" }
func (e *apiError) Unwrap() error { return e.cause }

func (e *apiError) Is(target error) bool {
	other, ok := target.(*apiError)
	return ok && other.code == e.code
}

type codeError int

func (codeError) Error() string { return "code" }

// inspect asks an error all that workflow code might.
func inspect(err error) string {
	text := err.Error()
	for _, target := range []error{
		errBoom, io.EOF, fs.ErrNotExist, context.DeadlineExceeded, syscall.ENOENT, codeError(1), codeError(2), &apiError{code: 429}, &apiError{code: 500},
	} {
		text += fmt.Sprint(" ", errors.Is(err, target))
	}
	if e, ok := errors.AsType[*apiError](err); ok {
		text += fmt.Sprint(e.Response.StatusCode, e.Details, e.code, e.retryAt.Unix(), errors.Is(e, errBoom))
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		text += e.Error()
	}
	if e := net.Error(nil); errors.As(err, &e) {
		text += fmt.Sprint("net", e.Timeout())
	}
	code, ok := errors.AsType[codeError](err)
	return text + fmt.Sprint(int(code), ok)
}

func TestReplayedErrorAnswersIsAndAsLikeTheOriginal(t *testing.T) {
	t.Parallel()
	_, missing := os.Open(t.TempDir() + "/none")
	response := &http.Response{StatusCode: 429, Request: &http.Request{Header: http.Header{"Authorization": {"secret"}}}}
	for _, original := range []error{
		errBoom, missing, context.DeadlineExceeded, codeError(2), errors.New("NUL \x00"), &net.DNSError{IsTimeout: true},
		errors.Join(io.EOF, fmt.Errorf("wrapped: %w", errBoom)), workflow.Fail(errBoom),
		fmt.Errorf("quote: %w", &apiError{response, map[string]int{"left": 3}, 429, time.Now(), errBoom}),
	} {
		l, runs := newLedger(), 0
		for range 2 {
			succeeded(t, l.execute(t.Context(), func(ctx context.Context, r *workflow.Run) (any, error) {
				_, err := workflow.Do(ctx, r, "step", func(context.Context) (int, error) { runs++; return 0, original })
				if got, want := inspect(err), inspect(original); got != want {
					t.Errorf("got  %s\nwant %s", got, want)
				}
				return nil, nil
			}), "null")
		}
		if runs != 1 || strings.Contains(string(l.steps[0].Payload), "secret") {
			t.Errorf("%v: the step ran %d times, and the journal has %s", original, runs, l.steps)
		}
	}
}
