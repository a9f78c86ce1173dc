package tools_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

// pager is a minimal adapter. A real adapter would also send req.OperationID, so that an operator
// can find the effect at the remote service.
type pager struct{ send func(text string) error }

func (p pager) Call(ctx context.Context, req tools.Request) tools.Outcome {
	// Check the deadline immediately before sending.
	if err := ctx.Err(); err != nil {
		return tools.Outcome{Kind: tools.NotSent, Detail: err.Error()}
	}
	if err := p.send(string(req.Body)); err != nil {
		// The message may have been sent, so the outcome is unknown, not failed.
		return tools.Outcome{Kind: tools.Unknown, Detail: err.Error()}
	}
	return tools.Outcome{Kind: tools.Succeeded}
}

func ExampleNewRegistry() {
	_, err := tools.NewRegistry(tools.Tool{
		Name: "pager", Kind: "pager", Slots: 4,
		Adapter: pager{send: func(string) error { return nil }},
		Capabilities: tools.Capabilities{
			Class: tools.ClassOperationQuery, Query: true, MaxRequestMS: 30_000,
		},
	})
	fmt.Println(err)
	// Output:
	// tool "pager": declares a query, but its adapter tools_test.pager does not implement Querier
}

// This factory defines a kind of tool with its own settings. To use it, append it to the Tools of
// runner.Builtins().
func ExampleFactory() {
	type settings struct {
		Number  string        `yaml:"number"`
		Timeout time.Duration `yaml:"timeout"`
	}
	check := func(s *settings) (tools.Capabilities, error) {
		if s.Number == "" {
			return tools.Capabilities{}, errors.New("number: is missing")
		}
		return tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: s.Timeout.Milliseconds()}, nil
	}
	factory := tools.Factory{
		Kind:     "pager",
		Config:   func() any { return &settings{Timeout: 10 * time.Second} },
		Describe: func(cfg any) (tools.Capabilities, error) { return check(cfg.(*settings)) },
		New: func(_ string, cfg any, _ tools.Deps) (tools.Adapter, tools.Capabilities, error) {
			promise, err := check(cfg.(*settings))
			return pager{send: func(string) error { return nil }}, promise, err
		},
	}
	_, err := factory.Describe(factory.Config())
	fmt.Println(err)
	// Output:
	// number: is missing
}

// The response to a charge was lost. The tool deduplicates by key for a day and has no query. The
// first attempt may be in flight for another 20 seconds.
func ExampleConverge() {
	caps := tools.Capabilities{
		Class: tools.ClassIdempotencyKey, RetentionMS: 86_400_000, MaxRequestMS: 30_000,
	}
	facts := tools.Facts{
		Basis: tools.Unknown, CoversAll: true, RunLive: true,
		ResendAfter: 20 * time.Second, RetentionLeft: 23 * time.Hour,
	}
	step := tools.Converge(caps, facts)
	fmt.Println(step.Do, step.Wait)

	facts.ResendAfter = 0
	fmt.Println(tools.Converge(caps, facts).Do)

	facts.RetentionLeft = 0
	fmt.Println(tools.Converge(caps, facts).Do)
	// Output:
	// wait 20s
	// resend
	// person
}
