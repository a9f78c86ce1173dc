// Package control implements the queries and actions of operators. The CLI, the API and the
// console parse a request, call a Service and render the result.
//
// A Service validates actions, masks what it returns and paginates lists by cursor. The
// database checks every action again.
//
// A Service also enforces the scope of the caller that [WithCaller] names. A method refuses a limited
// caller unless it applies the scope, through the functions of scope.go. Authentication, and the
// choice among viewer, operator and admin, are left to the API and the console.
package control

import (
	"context"
	"log/slog"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Options configures a Service. All fields are optional.
type Options struct {
	// Tools are the configured tools.
	Tools []Tool
	// Factories are the tools that are linked into the program.
	Factories []tools.Factory
	// Config returns the configuration that holds the tools' data policies.
	Config func() (*config.Config, error)
	// LacksTools is set if the Python app could not be imported. Config may then omit the app's undo tools. It may also
	// omit their data rules, which each undo tool inherits from the tool that it undoes.
	LacksTools bool
	// Cancelled is called after a run has been cancelled.
	Cancelled func(context.Context, protocol.RunID)
	// Logger gets a line for each submitted task, and for each accepted input, such as a signal or an approval.
	Logger *slog.Logger
}

// Service runs operator queries and actions. It is safe for concurrent use.
type Service struct {
	plainQueries
	maintenance
	dbquery.Recovery

	store   *store.Store
	options Options
	rules   *rules.Database
	// privateTools names the configured tools that have hidden fields.
	privateTools []string
	workers      *workerCache
	watcher      *watcher
	checked      *checkedInputs
	// streamReads has an element for each client that is reading a stream's events or a published value.
	// Its capacity is half of the pool, so that thousands of such clients leave connections for other requests.
	streamReads chan struct{}
}

// plainQueries are the store's queries whose results need neither masking nor pagination. They cover
// all tenants, so they refuse a limited caller.
type plainQueries interface {
	BrowseOverview(ctx context.Context) (store.Overview, error)
	ToolPauses(ctx context.Context) ([]store.ToolPause, error)
	WorkerLoads(ctx context.Context) ([]store.WorkerLoad, error)
	FleetSessions(ctx context.Context) ([]store.Session, error)
	Contract(ctx context.Context) (store.Contract, error)
}

// New returns a Service on a store that was opened with the operator role.
func New(st *store.Store, o Options) *Service {
	if o.Config == nil {
		o.Config = func() (*config.Config, error) { return &config.Config{}, nil }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Service{plainQueries: st, maintenance: st, store: st, options: o, workers: &workerCache{}, checked: &checkedInputs{}}
	s.watcher = newWatcher(s.readStates)
	s.watcher.readCauses = s.readCauses
	if st != nil {
		s.streamReads = make(chan struct{}, max(1, st.Pool().Stat().MaxConns()/2))
		s.rules = rules.On(st.Pool())
		s.Recovery = dbquery.RecoveryOn(st.Pool())
	}
	// Without a readable configuration, the policy stored with each operation still applies.
	if cfg, err := o.Config(); err == nil {
		for _, t := range cfg.Tools {
			if t.Data != nil && t.Data.Hidden() != nil {
				s.privateTools = append(s.privateTools, t.Name)
			}
		}
	}
	return s
}
