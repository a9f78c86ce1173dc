package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Prefix begins every path.
const Prefix = "/api/v1"

const (
	maxBody = 1 << 20
	// callTimeout limits the database time of one request.
	callTimeout = 15 * time.Second
)

// Options configures an API.
type Options struct {
	Control *control.Service
	// Who returns the authenticated user. If it returns false, the response is 401.
	Who func(*http.Request) (access.Person, bool)
	// Prepare validates tasks and encrypts their sensitive fields before they are created. It may
	// be nil.
	Prepare func(context.Context, []store.NewTask) error
	// ReadOnly rejects every action.
	ReadOnly bool
	// MaxStreams limits the open event streams. One user gets half of them. Zero means 5,000.
	MaxStreams int
	Version    string
	Logger     *slog.Logger
}

// API is the HTTP handler of the JSON API. It is safe for concurrent use.
type API struct {
	Options

	mux  *http.ServeMux
	huma huma.API
	// streams counts the open event streams. They all end when the context serving is cancelled.
	streams    *streamLimit
	serving    context.Context
	endStreams context.CancelFunc
}

// New makes an API.
func New(o Options) (*API, error) {
	if o.Control == nil || o.Who == nil {
		return nil, errors.New("api: Control and Who are required")
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	a := &API{Options: o, mux: http.NewServeMux(), streams: &streamLimit{limit: cmp.Or(o.MaxStreams, defaultMaxStreams), byUser: map[string]int{}}}
	a.serving, a.endStreams = context.WithCancel(context.Background())
	cfg := huma.DefaultConfig("Leasehold", "1")
	cfg.Info.Description = "Create tasks, inspect runs and operations, and record operator decisions. " +
		"Operation ids contain slashes: percent-encode them in paths."
	cfg.OpenAPIPath, cfg.DocsPath, cfg.SchemasPath = "", "", ""
	cfg.CreateHooks = nil // no $schema members and Link headers
	// Huma's own decoder refuses a duplicate key with 400. The handlers report it with 422, and name its place.
	format := huma.Format{Marshal: huma.DefaultJSONFormat.Marshal, Unmarshal: json.Unmarshal}
	cfg.Formats = map[string]huma.Format{"application/json": format, "json": format}
	cfg.Components.SecuritySchemes = map[string]*huma.SecurityScheme{
		"token": {Type: "http", Scheme: "bearer", Description: "A token of console.tokens."},
	}
	cfg.Security = []map[string][]string{{"token": {}}}
	a.huma = humago.New(a.mux, cfg)
	a.huma.UseMiddleware(a.admit)
	a.routes()
	if err := describeSchemas(a.huma.OpenAPI()); err != nil {
		return nil, err
	}
	a.mux.HandleFunc("GET "+Prefix+"/openapi.json", a.openAPI)
	a.mux.HandleFunc("/", a.unmatched)
	return a, nil
}

// ServeHTTP implements http.Handler.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
	http.MaxBytesHandler(a.mux, 2*maxTaskBody).ServeHTTP(w, r)
}

// Route returns the path pattern of the route that serves r, such as /api/v1/runs/{id}. It returns "" if there is none.
func (a *API) Route(r *http.Request) string {
	_, pattern := a.mux.Handler(r)
	_, path, _ := strings.Cut(pattern, " ") // only the pattern of unmatched requests has no method
	return path
}

// OpenAPI returns the OpenAPI document in version 3.0.3, which more tools support than 3.1.
func (a *API) OpenAPI() ([]byte, error) { return a.huma.OpenAPI().Downgrade() }

func (a *API) openAPI(w http.ResponseWriter, r *http.Request) {
	if _, ok := a.Who(r); !ok {
		access.Problem{Status: http.StatusUnauthorized, Detail: "send a token: Authorization: Bearer …"}.Write(w)
		return
	}
	doc, err := a.OpenAPI()
	if err != nil {
		a.Logger.ErrorContext(r.Context(), "cannot generate the OpenAPI document", "error", err)
		access.Problem{Status: http.StatusInternalServerError}.Write(w)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(doc) // an error means that the client has disconnected
}

// unmatched handles requests that match no route. It returns 405 if another method would match.
func (a *API) unmatched(w http.ResponseWriter, r *http.Request) {
	if _, ok := a.Who(r); !ok {
		access.Problem{Status: http.StatusUnauthorized, Detail: "send a token: Authorization: Bearer …"}.Write(w)
		return
	}
	var allowed []string
	for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut} {
		other := r.Clone(r.Context())
		other.Method = method
		if _, pattern := a.mux.Handler(other); pattern != "/" {
			allowed = append(allowed, method)
		}
	}
	if len(allowed) > 0 {
		w.Header().Set("Allow", strings.Join(allowed, ", "))
		access.Problem{Status: http.StatusMethodNotAllowed, Detail: r.Method + " is not one of " + strings.Join(allowed, ", ")}.Write(w)
		return
	}
	access.Problem{Status: http.StatusNotFound, Detail: "there is no such path; " + Prefix + "/openapi.json lists them"}.Write(w)
}

type personKey struct{}

const roleKey = "role"

// submitterOperations are open to the role submitter, within its scope.
var submitterOperations = []string{
	"create-task", "create-tasks", "cancel-task", "signal-task", "signal-run", taskResultOperation, taskValueOperation, taskStreamOperation, "who-am-i",
	"list-tasks", "bulk-cancel",
	"create-schedule", "list-schedules", "get-schedule", "update-schedule", "trigger-schedule", "pause-schedule", "resume-schedule", "delete-schedule",
}

// admit is middleware that checks the user's role for the operation. Package control checks the scope.
func (a *API) admit(c huma.Context, next func(huma.Context)) {
	r, _ := humago.Unwrap(c)
	person, ok := a.Who(r)
	if !ok || person.Name == "" {
		c.SetHeader("WWW-Authenticate", `Bearer realm="leasehold"`)
		_ = huma.WriteErr(a.huma, c, http.StatusUnauthorized, "send a token: Authorization: Bearer …")
		return
	}
	least, _ := c.Operation().Metadata[roleKey].(access.Role)
	submits := person.Role == access.Submitter && slices.Contains(submitterOperations, c.Operation().OperationID)
	switch {
	case least < access.Viewer || person.Role < least && !submits:
		_ = huma.WriteErr(a.huma, c, http.StatusForbidden, person.Name+" has the role "+person.Role.String()+", but this requires "+least.String()+"; nothing was done")
		return
	case a.ReadOnly && least > access.Viewer:
		_ = huma.WriteErr(a.huma, c, http.StatusForbidden, "this server is read-only; nothing was done")
		return
	}
	if problem := checkPath(c); problem != nil {
		c.SetHeader("Content-Type", "application/problem+json")
		c.SetStatus(http.StatusUnprocessableEntity)
		_ = a.huma.Marshal(c.BodyWriter(), "application/json", problem) // an error means that the client has disconnected
		return
	}
	timeout := callTimeout
	switch c.Operation().OperationID {
	case taskResultOperation, taskValueOperation:
		timeout += control.MaxResultWait
	case taskStreamOperation:
		timeout = maxStreamAge
	}
	ctx, stop := context.WithTimeout(control.WithCaller(c.Context(), person), timeout)
	defer stop()
	next(huma.WithValue(huma.WithContext(c, ctx), personKey{}, person))
}

// checkPath refuses a path parameter that PostgreSQL cannot take as text.
func checkPath(c huma.Context) error {
	for _, p := range c.Operation().Parameters {
		if value := c.Param(p.Name); p.In == "path" && (!utf8.ValidString(value) || strings.ContainsRune(value, 0)) {
			return invalidField("path."+p.Name, "must be UTF-8 text without NUL")
		}
	}
	return nil
}

// by returns the current user and reason for the audit log.
func by(ctx context.Context, reason string) store.Actor {
	person, _ := ctx.Value(personKey{}).(access.Person) // set by admit
	return store.Actor{Name: person.Name, Reason: strings.TrimSpace(reason)}
}

// register adds a route that requires at least the given role. It also documents the errors that all routes can return,
// and the further errors of any method other than GET.
func register[I, O any](a *API, least access.Role, o huma.Operation, f func(context.Context, *I) (*O, error)) {
	o.Path = Prefix + o.Path
	o.MaxBodyBytes = max(o.MaxBodyBytes, maxBody)
	o.Metadata = map[string]any{roleKey: least}
	roles := least.String()
	if slices.Contains(submitterOperations, o.OperationID) {
		roles += " or submitter"
	}
	o.Description = strings.TrimSpace(o.Description + "\n\nRequires the role " + roles + ".")
	o.Errors = append(o.Errors, http.StatusUnauthorized, http.StatusForbidden, http.StatusUnprocessableEntity, http.StatusBadGateway)
	if o.Method != http.MethodGet {
		o.Errors = append(o.Errors, http.StatusBadRequest, http.StatusConflict, http.StatusRequestEntityTooLarge,
			http.StatusUnsupportedMediaType, http.StatusServiceUnavailable)
	}
	huma.Register(a.huma, o, func(ctx context.Context, in *I) (*O, error) {
		out, err := f(ctx, in)
		if field, ok := errors.AsType[*protocol.FieldError](err); ok && field.Field != "" {
			if o.Method == http.MethodGet {
				return nil, invalidField("query."+field.Field, field.Err.Error())
			}
			return nil, invalidField("body."+field.Field, field.Err.Error())
		}
		if err != nil {
			return nil, a.problem(ctx, o.OperationID, err)
		}
		return out, nil
	})
}

// body is a response.
type body[T any] struct{ Body T }

func answer[T any](v T, err error) (*body[T], error) {
	if err != nil {
		return nil, err
	}
	return &body[T]{v}, nil
}

// Because is the request body of an action that needs only a reason.
type Because struct {
	Reason string `json:"reason" minLength:"1" maxLength:"2000" doc:"Recorded in the audit log with your name."`
}

// done is the response of an action without a result.
type done struct {
	Done    bool   `json:"done"`
	Warning string `json:"warning,omitempty"`
}

func doneResponse(err error) (*body[done], error) { return answer(done{Done: true}, err) }
