package command_test

import (
	"context"
	"os"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/tools"
)

type bell struct{}

func (bell) Call(ctx context.Context, _ tools.Request) tools.Outcome {
	if err := ctx.Err(); err != nil {
		return tools.Outcome{Kind: tools.NotSent, Detail: err.Error()}
	}
	return tools.Outcome{Kind: tools.Succeeded}
}

// This builds the leasehold command with an additional kind of tool.
func Example() {
	p := runner.Builtins()
	p.Tools = append(p.Tools, tools.Factory{
		Kind:   "bell",
		Config: func() any { return &struct{}{} },
		New: func(string, any, tools.Deps) (tools.Adapter, tools.Capabilities, error) {
			return bell{}, tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1000}, nil
		},
	})
	os.Exit(command.Main(p))
}
