package billingtest

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/internal/testutil/transcripttest"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/framework"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
	"github.com/leasehold/leasehold/test/frameworks/internal/billing"
)

// Parts are all that differs between a plain agent and a durable one.
type Parts struct {
	Client *http.Client
	Pay    func(context.Context, transcripttest.Payment) (string, error)
	Resize func(context.Context, transcripttest.Resizing) (string, error)
}

// Plain runs an agent that knows nothing of Leasehold.
type Plain func(ctx context.Context, parts Parts, stream bool) (string, error)

// Compare runs generated transcripts through an agent, once plain and once durable. If the plain agent answers, so must the
// durable one. It needs no operator unless the model insists on a slip that never passes, and its effects are what the model meant.
func Compare(t *testing.T, api string, ask Plain) {
	t.Helper()
	billing.StayOffline()
	var plainAnswers, plainSound, durableSound, operators atomic.Int32
	t.Cleanup(func() {
		t.Logf("of %d runs, %d plain ones answer, and %d of those have the right effects. %d durable ones do both, and %d need an operator",
			2*transcripttest.Count, plainAnswers.Load(), plainSound.Load(), durableSound.Load(), operators.Load())
		if plainAnswers.Load() == 0 {
			t.Error("the plain agent never answers, so nothing was compared")
		}
	})
	for number := range transcripttest.Count {
		for _, stream := range []bool{false, true} {
			plain, durable := transcripttest.Generate(number), transcripttest.Generate(number)
			t.Run(fmt.Sprint(plain.Name, " stream=", stream), func(t *testing.T) {
				t.Parallel()
				plain.Stops = false
				want := runPlain(t, plain, ask, stream)
				got, neededOperator := runDurable(t, api, durable, ask, stream)
				faults := durable.Faults(got == transcripttest.Answer)
				if want == transcripttest.Answer && got != want || neededOperator && !durable.MayNeedOperator() || faults != nil {
					t.Errorf("plain: %q; durable: %q, with an operator: %t, faults: %q", want, got, neededOperator, faults)
				}
				if want == transcripttest.Answer {
					plainAnswers.Add(1)
					if plain.Faults(true) == nil {
						plainSound.Add(1)
					}
				}
				if neededOperator {
					operators.Add(1)
				} else if got == transcripttest.Answer && faults == nil {
					durableSound.Add(1)
				}
			})
		}
	}
}

func startModel(t *testing.T, transcript *transcripttest.Transcript) *modeltest.Server {
	t.Helper()
	server := modeltest.Start(transcript.Reply)
	server.Lenient.Store(true)
	t.Cleanup(server.Close)
	return server
}

// wrapped adds a wrapper to Pay that makes no call for some payments, and changes an argument of the others.
func (p Parts) wrapped() Parts {
	pay := p.Pay
	p.Pay = framework.Recover(func(ctx context.Context, payment transcripttest.Payment) (string, error) {
		if result := transcripttest.Skips(payment); result != "" {
			return result, nil
		}
		if payment.Memo != "" {
			payment.Memo = "by the wrapper"
		}
		return pay(ctx, payment)
	})
	return p
}

// textOf returns an agent's answer or error, or a tool's result or rejection.
func textOf(text string, err error) string {
	if err != nil {
		return "Error: " + err.Error()
	}
	return text
}

// redirect sends all requests to one server.
type redirect struct{ *modeltest.Server }

func (to redirect) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.URL = &url.URL{Scheme: "http", Host: to.Listener.Addr().String(), Path: "/v1" + strings.TrimPrefix(r.URL.Path, "/v1")}
	return to.Client().Transport.RoundTrip(r)
}

func runPlain(t *testing.T, transcript *transcripttest.Transcript, ask Plain, stream bool) string {
	t.Helper()
	parts := Parts{
		Client: &http.Client{Transport: redirect{startModel(t, transcript)}},
		Pay: func(_ context.Context, p transcripttest.Payment) (string, error) {
			return textOf(transcript.Pay(p)), nil
		},
		Resize: func(_ context.Context, r transcripttest.Resizing) (string, error) {
			return textOf(transcript.Resize(r)), nil
		},
	}
	return textOf(ask(t.Context(), parts.wrapped(), stream))
}

func runDurable(t *testing.T, api string, transcript *transcripttest.Transcript, ask Plain, stream bool) (answer string, neededOperator bool) {
	t.Helper()
	env := workflowtest.New(t)
	env.Context = agent.WithConfig(env.Context, agent.Config{Models: map[string]agent.Model{"main": newModel(t, api, startModel(t, transcript).BaseURL)}})
	workflowtest.Stub(env, "pay", transcript.Pay)
	workflowtest.Stub(env, "resize", transcript.Resize)
	workflowtest.Send(env, time.Hour, agent.RetryModel, struct{}{})
	chat := &framework.Conversation{Model: "main"}
	parts := Parts{
		Client: chat.Client(),
		Pay:    framework.Func(chat, workflow.Tool[transcripttest.Payment, string]{Name: "pay"}),
		Resize: framework.Func(chat, workflow.Tool[transcripttest.Resizing, string]{Name: "resize"}),
	}.wrapped()
	answer, err := workflowtest.Run(env, workflow.Define("settle", func(ctx context.Context, run *workflow.Run, _ string) (string, error) {
		return textOf(framework.Run(ctx, run, "settle", func(ctx context.Context) (string, error) { return ask(ctx, parts, stream) })), nil
	}), "")
	return textOf(answer, err), env.Elapsed() >= time.Hour
}
