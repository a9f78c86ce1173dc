package console

import (
	"context"
	"embed"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
)

//go:embed static
var static embed.FS

// Options configures a console.
type Options struct {
	Control *control.Service
	// Who returns the authenticated user. If it returns false, the response is 401. It must rely
	// only on verified credentials. Live pages call it again on each update.
	Who func(*http.Request) (access.Person, bool)
	// SignOut is the path of the sign-out form, or empty for none.
	SignOut string
	// Trace returns the URL of a run's trace, or "". It may be nil.
	Trace func(protocol.RunID) string
	// ReadOnly disables all actions.
	ReadOnly bool
	// Interval is how often the database is sampled for plots and live pages. Zero means 5 seconds.
	Interval time.Duration
	Version  string
	Logger   *slog.Logger
}

// Console is the HTTP handler of the web console. It is safe for concurrent use.
type Console struct {
	Options

	pages    pages
	samples  *samples
	mux      *http.ServeMux
	handler  http.Handler
	patterns []string
}

// maxForm limits the size of a form, which may include a JSON result.
const maxForm = 1 << 20

// New returns a console that can serve requests at once. Call Run to sample the database.
func New(o Options) (*Console, error) {
	if o.Control == nil || o.Who == nil {
		return nil, errors.New("console: Control and Who are required")
	}
	if o.Interval <= 0 {
		o.Interval = 5 * time.Second
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	c := &Console{Options: o, samples: newSamples(o.Control), mux: http.NewServeMux()}
	var err error
	if c.pages, err = parsePages(); err != nil {
		return nil, err
	}
	c.routes()
	c.handler = http.NewCrossOriginProtection().Handler(http.MaxBytesHandler(c.mux, maxForm))
	return c, nil
}

func (c *Console) routes() {
	get := func(pattern string, f func(*request) error) { c.handle("GET "+pattern, c.serve(f)) }
	get("/{$}", func(q *request) error { q.redirect("/inbox"); return nil })
	get("/inbox", c.inbox)
	get("/overview", c.overview)
	get("/stuck", c.stuck)
	get("/runs", c.runs)
	get("/runs/{id}", c.run)
	get("/runs/{id}/history", c.history)
	get("/bulk/{action}", c.previewBulk)
	get("/bulk/decide", c.previewBulkDecision)
	get("/recovery/{id}", c.recoveryQuestion)
	get("/tasks/{id...}", c.task)
	get("/runs/{id}/cancel", c.planCancel)
	get("/operations", c.operations)
	get("/operations/{id...}", c.operation)
	get("/schedules", c.schedules)
	get("/schedules/{name}", c.schedule)
	get("/tools", c.tools)
	get("/fleet", c.fleet)
	get("/audit", c.audit)
	get("/search", c.search)
	get("/live", c.live)
	get("/", func(*request) error { return errNoPage })
	// Static files contain no user data.
	c.handle("GET /static/", http.HandlerFunc(c.file))
	if c.ReadOnly {
		return
	}
	post := func(pattern string, least access.Role, f func(*request) (string, error)) {
		c.handle("POST "+pattern, c.serve(func(q *request) error { return q.act(least, f) }))
	}
	post("/runs/{id}/cancel", access.Operator, c.cancelRun)
	post("/runs/{id}/cancel-keeping-effects", access.Operator, c.cancelKeepingEffects)
	post("/runs/{id}/continue", access.Operator, c.continueRun)
	c.handle("POST /bulk/{action}", c.serve(c.applyBulk))
	post("/runs/{id}/signal", access.Operator, c.sendSignal)
	post("/runs/{id}/message", access.Operator, c.sendMessage)
	c.handle("POST /runs/{id}/reveal", c.serve(c.revealQuestion))
	post("/retry", access.Operator, c.retryTask)
	post("/decide", access.Operator, c.decide)
	c.handle("POST /bulk/decide", c.serve(c.applyBulkDecision))
	c.handle("POST /recovery/{id}", c.serve(c.answerRecovery))
	post("/care", access.Operator, c.triageMany)
	post("/query", access.Operator, c.queryTool)
	post("/tools/pause", access.Operator, c.pauseTool)
	post("/tools/resume", access.Operator, c.resumeTool)
	post("/queues/pause", access.Operator, c.pauseQueue)
	post("/queues/resume", access.Operator, c.resumeQueue)
	post("/schedules", access.Operator, c.createSchedule)
	post("/schedules/{name}/update", access.Operator, c.updateSchedule)
	post("/schedules/{name}/trigger", access.Operator, c.triggerSchedule)
	post("/schedules/{name}/pause", access.Operator, c.pauseSchedule)
	post("/schedules/{name}/resume", access.Operator, c.resumeSchedule)
	post("/schedules/{name}/delete", access.Operator, c.deleteSchedule)
	post("/gate", access.Admin, c.setGate)
}

func (c *Console) handle(pattern string, h http.Handler) {
	c.mux.Handle(pattern, h)
	c.patterns = append(c.patterns, pattern)
}

// Routes returns the registered patterns.
func (c *Console) Routes() []string { return c.patterns }

// ServeHTTP implements http.Handler.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	// Forbid external and inline resources, and framing.
	h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "+
		"connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Permissions-Policy", "camera=(), geolocation=(), microphone=()")
	h.Set("X-Robots-Tag", "noindex")
	if r.TLS != nil {
		// Keep browsers that used TLS from being downgraded to plain HTTP.
		h.Set("Strict-Transport-Security", "max-age=31536000")
	}
	c.handler.ServeHTTP(w, r)
}

// Run samples the database until ctx ends. Samples feed the plots and the inbox count in page
// titles, and notify live pages.
func (c *Console) Run(ctx context.Context) error {
	tick := time.NewTicker(c.Interval)
	defer tick.Stop()
	for {
		if err := c.samples.take(ctx); err != nil && ctx.Err() == nil {
			c.Logger.WarnContext(ctx, "console could not sample the database", "error", err)
		}
		select {
		case <-ctx.Done():
			c.samples.end()
			return nil
		case <-tick.C:
		}
	}
}

func (c *Console) file(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-cache")
	http.FileServerFS(static).ServeHTTP(w, r)
}
