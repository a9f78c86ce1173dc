package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

// completeWithin limits how long shell completion waits for the database.
const completeWithin = 2 * time.Second

// newest is the number of list entries to offer.
const newest = 200

// source lists the completions for an argument, each followed by a tab and a description.
type source func(ctx context.Context, e *env) ([]string, error)

// completeAll registers shell completion: IDs from the database that the command line selects, and
// names from its configuration. Errors are silent and offer nothing, because the user is typing.
func completeAll(e *env, root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	each(root, func(cmd *cobra.Command, path string) {
		if shell, ok := strings.CutPrefix(path, "completion "); ok {
			cmd.Example = "  " + completionExamples[shell]
		}
	})
	arguments := map[string]source{
		"run show": runs(""), "run watch": runs("live"), "run cancel": runs("live"), "run signal": runs("live"),
		"run continue": runs("live"), "run export": runs(""), "archive show": runs(""), "task show": tasks, "task retry": tasks,
		"operation show": operations(store.OperationFilter{}), "operation acknowledge": operations(store.OperationFilter{Contradicted: true}),
		"operation amend":   operations(store.OperationFilter{Status: protocol.OperationPrepared}),
		"operation approve": operations(store.OperationFilter{NeedsApproval: true}), "operation deny": operations(store.OperationFilter{NeedsApproval: true}),
		"operation assign": operations(store.OperationFilter{NeedsPerson: true}), "operation snooze": operations(store.OperationFilter{NeedsPerson: true}),
		"operation query": unknownOperations, "operation resend": unknownOperations, "operation resolve": unknownOperations, "operation settle": unknownOperations,
		"operation stop": operations(store.OperationFilter{}),
		"queue pause":    queues, "queue resume": pausedQueues, "tool pause": toolNames, "tool resume": toolNames,
		"process": words("worker", "dispatcher", "reconciler"),
	}
	flags := map[string]source{"workflow": workflows, "task": tasks, "run": runs(""), "tool": toolNames, "queue": queues}
	each(root, func(cmd *cobra.Command, path string) {
		if s := arguments[path]; s != nil {
			cmd.ValidArgsFunction = e.offer(s, 1)
		} else if cmd.Args != nil && cmd.ValidArgsFunction == nil && !cmd.HasSubCommands() && path != "archive verify" {
			cmd.ValidArgsFunction = cobra.NoFileCompletions
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			s := flags[f.Name]
			if choice, ok := f.Value.(*choiceFlag); ok {
				s = words(choice.choices...)
			}
			if s != nil {
				_ = cmd.RegisterFlagCompletionFunc(f.Name, e.offer(s, 0)) // fails only if one is already registered
			}
		})
	})
}

// completionExamples shows how to install completion for each shell.
var completionExamples = map[string]string{
	"bash":       "leasehold completion bash > /etc/bash_completion.d/leasehold",
	"zsh":        `leasehold completion zsh > "${fpath[1]}/_leasehold"`,
	"fish":       "leasehold completion fish > ~/.config/fish/completions/leasehold.fish",
	"powershell": "leasehold completion powershell | Out-String | Invoke-Expression",
}

// each calls f for cmd and all its subcommands. path omits the program's name.
func each(cmd *cobra.Command, f func(cmd *cobra.Command, path string)) {
	_, path, _ := strings.Cut(cmd.CommandPath(), " ")
	f(cmd, path)
	for _, sub := range cmd.Commands() {
		each(sub, f)
	}
}

// offer completes the first most arguments. Zero completes a flag's value.
func (e *env) offer(s source, most int) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		if most > 0 && len(args) >= most {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		ctx, stop := context.WithTimeout(cmd.Context(), completeWithin)
		defer stop()
		list, err := s(ctx, e)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		list = slices.DeleteFunc(list, func(word string) bool { return !strings.HasPrefix(word, begun) })
		return list, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveKeepOrder
	}
}

func words(list ...string) source {
	return func(context.Context, *env) ([]string, error) { return slices.Clone(list), nil }
}

func namesOf[T ~string](list []T) (names []string) {
	for _, s := range list {
		names = append(names, string(s))
	}
	return names
}

// read queries the database for completions.
func read[T any](ctx context.Context, e *env, ask func(st *store.Store) ([]T, error), word func(T) string) ([]string, error) {
	st, err := e.open(ctx)
	if err != nil {
		return nil, err
	}
	defer st.Close()
	list, err := ask(st)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, item := range list {
		if w := word(item); !slices.Contains(out, w) {
			out = append(out, w)
		}
	}
	return out, nil
}

// runs completes the runs with a status, or all runs for "".
func runs(status string) source {
	return func(ctx context.Context, e *env) ([]string, error) {
		return read(ctx, e, func(st *store.Store) ([]store.RunView, error) {
			page, err := st.BrowseRuns(ctx, store.RunQuery{Status: status, Limit: newest})
			return page.Runs, err
		}, func(r store.RunView) string {
			return r.RunID.String() + "\t" + string(r.TaskID) + ", " + string(r.Status)
		})
	}
}

func tasks(ctx context.Context, e *env) ([]string, error) {
	return read(ctx, e, func(st *store.Store) ([]store.TaskView, error) {
		return st.ListTasks(ctx, store.Page{Limit: newest})
	}, func(t store.TaskView) string { return string(t.TaskID) + "\t" + t.Workflow + ", " + string(t.Status) })
}

func operations(f store.OperationFilter) source {
	return func(ctx context.Context, e *env) ([]string, error) {
		return read(ctx, e, func(st *store.Store) ([]store.OperationView, error) {
			return st.ListOperations(ctx, f, store.Page{Limit: newest})
		}, func(o store.OperationView) string {
			return string(o.OperationID) + "\t" + o.Tool + ", " + string(o.Status)
		})
	}
}

func unknownOperations(ctx context.Context, e *env) ([]string, error) {
	return operations(store.OperationFilter{Status: protocol.OperationUnknown})(ctx, e)
}

// workflows and queues complete the names used by recent runs, and built-in or configured names.
func workflows(ctx context.Context, e *env) ([]string, error) {
	list, err := ofRuns(ctx, e, func(r store.RunView) string { return r.Workflow })
	return unique(append(list, plan.Name)), err
}

func queues(ctx context.Context, e *env) ([]string, error) {
	list, err := ofRuns(ctx, e, func(r store.RunView) string { return r.Queue })
	if cfg, invalid := e.load(""); invalid == nil {
		list = append(list, cfg.Worker.Queues...)
	}
	return unique(list), err
}

func pausedQueues(ctx context.Context, e *env) ([]string, error) {
	return read(ctx, e, func(st *store.Store) ([]store.QueueView, error) {
		list, err := st.ListQueues(ctx)
		return slices.DeleteFunc(list, func(q store.QueueView) bool { return q.Pause == nil }), err
	}, func(q store.QueueView) string { return q.Queue + "\t" + q.Pause.Reason })
}

func scheduleNames(ctx context.Context, e *env) ([]string, error) {
	return read(ctx, e, func(st *store.Store) ([]store.ScheduleView, error) {
		return st.ListSchedules(ctx, store.Page{Limit: newest})
	}, func(v store.ScheduleView) string { return v.Name + "\t" + v.Cron + ", " + v.State })
}

func ofRuns(ctx context.Context, e *env, word func(store.RunView) string) ([]string, error) {
	return read(ctx, e, func(st *store.Store) ([]store.RunView, error) {
		return st.ListRuns(ctx, store.RunFilter{}, store.Page{Limit: newest})
	}, word)
}

func unique(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}

func toolNames(_ context.Context, e *env) ([]string, error) {
	cfg, err := e.load("")
	if err != nil {
		return nil, err
	}
	var names []string
	for _, t := range cfg.Tools {
		names = append(names, t.Name+"\t"+t.Kind)
	}
	return names, nil
}
