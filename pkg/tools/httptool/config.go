package httptool

import (
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// Config is the config section of a tool of kind http.
type Config struct {
	// Preset selects default settings. See [Presets].
	Preset string `yaml:"preset"`

	// Method and URL of the request. The URL may hold placeholders after its
	// host.
	Method string `yaml:"method"`
	URL    string `yaml:"url"`
	// SecretPathEnv or SecretPathFile holds the rest of the URL's path, for a webhook whose URL is its
	// credential. It is read for each call and redacted like other secrets.
	SecretPathEnv  string `yaml:"secret_path_env"`
	SecretPathFile string `yaml:"secret_path_file"`
	// Headers and Params are sent with calls, queries and cancellations. Polls and list requests may omit them.
	Headers []Param `yaml:"headers"`
	Params  []Param `yaml:"params"`
	// Body is a template. Without one the body is the operation's request,
	// byte for byte (and empty for GET, HEAD and DELETE).
	Body string `yaml:"body"`
	// Form lists the fields of a URL-encoded body, in place of Body.
	Form []Param `yaml:"form"`
	// ContentType of the body: application/json, another type that ends in
	// +json, or application/x-www-form-urlencoded (which needs a Body or Form).
	ContentType string `yaml:"content_type"`

	// OperationID and RunID are the locations of the IDs in the request.
	OperationID Place `yaml:"operation_id"`
	RunID       Place `yaml:"run_id"`
	// Incarnation and Epoch are the locations of the fence. By default it is not sent.
	Incarnation Place `yaml:"incarnation"`
	Epoch       Place `yaml:"epoch"`
	// Key configures the idempotency key or deterministic name.
	Key Key `yaml:"key"`
	// Marks are added to the call and not to a query.
	Marks []Mark `yaml:"marks"`

	// Answers classify responses. The first match decides; otherwise the status does.
	Answers []Rule `yaml:"answers"`
	// RemoteID and Result are JSON Pointers to the effect's ID and the workflow's
	// result. An empty Result selects the whole response.
	RemoteID string `yaml:"remote_id"`
	Result   string `yaml:"result"`
	// RemoteIDIsPath keeps the slashes of ${remote_id} in a URL's path. Nil means
	// as the preset says, else false.
	RemoteIDIsPath *bool `yaml:"remote_id_is_path"`
	// ReplayHeader is the response header that is "true" when the remote replays
	// the result stored for the key.
	ReplayHeader string `yaml:"replay_header"`

	// Query enables looking up unknown operations.
	Query *Query `yaml:"query"`
	// Poll enables polling of accepted requests.
	Poll *Poll `yaml:"poll"`
	// Cancel enables cancellation.
	Cancel *Cancel `yaml:"cancel"`
	// List enables listing past effects.
	List *List `yaml:"list"`
	// Capabilities declares how the tool behaves.
	Capabilities Promise `yaml:"capabilities"`

	// Timeout limits a whole request. With the preset python, zero means the tool's max_request.
	Timeout time.Duration `yaml:"timeout"`
	// ConnectTimeout bounds name lookup, TCP and TLS: until then nothing of the
	// request has been sent.
	ConnectTimeout time.Duration `yaml:"connect_timeout"`
	// KeepAlive is how long an idle connection is kept. Zero disables reuse. A tool of class none reuses only
	// connections to a Python app on loopback. Other servers may close an idle connection just as a request is sent,
	// and that operation would then need manual review.
	KeepAlive time.Duration `yaml:"keep_alive"`
	// MaxAnswer limits the response body, in bytes.
	MaxAnswer int64 `yaml:"max_answer"`
	// HTTP2 selects HTTP/2, for services that require it.
	HTTP2 bool `yaml:"http2"`
	// Auth, TLS and Proxy configure authentication and transport.
	Auth  Auth  `yaml:"auth"`
	TLS   TLS   `yaml:"tls"`
	Proxy Proxy `yaml:"proxy"`
	// EvidenceHeaders lists extra response headers to store.
	EvidenceHeaders []string `yaml:"evidence_headers"`
}

// Param is one header, query parameter or form field.
type Param struct {
	Name string `yaml:"name"`
	// Prefix goes before the value, such as "Bearer ".
	Prefix string `yaml:"prefix"`
	// Set one of Value (a template), ValueEnv (an environment variable) or ValueFile (a file that is read for each
	// request). If the file's path contains ${tenant}, each tenant has its own file.
	Value     string `yaml:"value"`
	ValueEnv  string `yaml:"value_env"`
	ValueFile string `yaml:"value_file"`
	// Style and Explode encode an array or object as in OpenAPI. With a Style and no Name, each member of
	// an object is sent under its own name.
	Style   string `yaml:"style"`
	Explode *bool  `yaml:"explode"`
}

// Place is a value's location in a request. Any combination of fields may be set.
type Place struct {
	Header string `yaml:"header"`
	Param  string `yaml:"param"`
	// Field is the name of a member that is added to the request, a JSON object.
	Field string `yaml:"field"`
	// Pointer is a JSON Pointer to a nested member to add. Missing parents are
	// created.
	Pointer string `yaml:"pointer"`
}

// Mark is an extra value and its location in the request.
type Mark struct {
	Place `yaml:",inline"`

	Value string `yaml:"value"` // a template
}

// Key is the location and format of the idempotency key.
type Key struct {
	Place `yaml:",inline"`

	// Format is one of:
	//   - raw: the operation id (the default);
	//   - quoted: the operation id as an RFC 9651 String;
	//   - uuid: a UUID;
	//   - uuid4: the same UUID with its version set to 4;
	//   - short: Length letters and digits;
	//   - dns_label: Prefix, a hyphen and 26 letters and digits.
	Format string `yaml:"format"`
	Length int    `yaml:"length"`
	Prefix string `yaml:"prefix"`
}

// Rule maps matching responses to an outcome.
type Rule struct {
	// Status lists the matching status codes. Empty matches all.
	Status []int `yaml:"status"`
	// Pointer requires a non-null JSON value, and In that its text is one of these.
	Pointer string   `yaml:"pointer"`
	In      []string `yaml:"in"`
	// Contains requires one of these substrings in the body.
	Contains []string `yaml:"contains"`
	// Means is a kind of outcome, such as rejected.
	Means string `yaml:"means"`
}

// Query configures the request that looks up an operation.
type Query struct {
	Method      string  `yaml:"method"`
	URL         string  `yaml:"url"`
	Headers     []Param `yaml:"headers"`
	Params      []Param `yaml:"params"`
	Body        string  `yaml:"body"`
	ContentType string  `yaml:"content_type"`
	// Found points to the effect, such as /data/0. An empty list or null in a complete
	// response means absent. Owner, Answers, RemoteID and Result are relative to it.
	Found string `yaml:"found"`
	// More points to the field of the whole response that announces another page.
	// By default, common pagination fields are recognised.
	More string `yaml:"more"`
	// MissingIsAbsent treats a response that lacks the path to Found as empty. Set
	// it for an API that omits empty lists.
	MissingIsAbsent bool `yaml:"missing_is_absent"`
	// Owner lists conditions that must all hold for an effect to belong to this
	// operation. Omit it if the lookup cannot find another client's effect.
	Owner    []Owned `yaml:"owner"`
	Answers  []Rule  `yaml:"answers"`
	RemoteID string  `yaml:"remote_id"` // default: the tool's
	Result   string  `yaml:"result"`    // default: the tool's
}

// Promise is the capabilities section of the configuration. It is like [tools.CapabilityConfig], except that
// RejectsMismatch and Repeatable can be unset, in which case the preset's value applies.
type Promise struct {
	Class           string        `yaml:"class"`
	ReadOnly        bool          `yaml:"read_only"`
	Retention       time.Duration `yaml:"retention"`
	MaxRequest      time.Duration `yaml:"max_request"`
	Settle          time.Duration `yaml:"settle"`
	AbsenceIsProof  bool          `yaml:"absence_is_proof"`
	ResourceKey     string        `yaml:"resource_key"`
	IntentKey       string        `yaml:"intent_key"`
	Approval        bool          `yaml:"approval"`
	SecondPerson    bool          `yaml:"second_person"`
	RejectsMismatch *bool         `yaml:"rejects_mismatch"` // nil: as the preset says, else false
	OnCancel        string        `yaml:"on_cancel"`
	KeyCheckedFirst bool          `yaml:"key_checked_first"`
	OnceWithin      time.Duration `yaml:"once_within"`

	SeparateApprover bool `yaml:"separate_approver"`
	// SetsState lets a call repeat within once_within if another call has changed its resource since.
	SetsState bool `yaml:"sets_state"`
	// Attempts is how often a read, or a call that is proven absent, is tried.
	Attempts int `yaml:"attempts"`
	// Repeatable declares that two attempts have the effect of one, even if they overlap.
	Repeatable *bool `yaml:"repeatable"`
}

// defaults returns the defaults that do not depend on the preset. Config.expand fills in the rest.
func defaults() *Config {
	return &Config{
		OperationID:    Place{Header: "X-Operation-Id"},
		RunID:          Place{Header: "X-Run-Id"},
		Timeout:        15 * time.Second,
		ConnectTimeout: 5 * time.Second,
		KeepAlive:      defaultKeepAlive,
		MaxAnswer:      verdict.DefaultMaxAnswer,
	}
}

func (p Promise) capabilities(query, cancel bool) tools.Capabilities {
	c := tools.CapabilityConfig{
		Class: p.Class, ReadOnly: p.ReadOnly, Retention: p.Retention, MaxRequest: p.MaxRequest, Settle: p.Settle,
		AbsenceIsProof: p.AbsenceIsProof, ResourceKey: p.ResourceKey, IntentKey: p.IntentKey, OnceWithin: p.OnceWithin,
		Approval: p.Approval, SecondPerson: p.SecondPerson, OnCancel: p.OnCancel, KeyCheckedFirst: p.KeyCheckedFirst,
		RejectsMismatch: p.RejectsMismatch != nil && *p.RejectsMismatch, SeparateApprover: p.SeparateApprover, SetsState: p.SetsState,
		Attempts: p.Attempts, Repeatable: p.Repeatable != nil && *p.Repeatable,
	}.Capabilities(query)
	c.Cancel = cancel
	return c
}
