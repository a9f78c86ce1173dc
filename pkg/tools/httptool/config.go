package httptool

import (
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// Config is the config section of a tool of kind http.
type Config struct {
	// Preset names a convention whose settings are taken where this section has
	// none of its own; see Presets.
	Preset string `yaml:"preset"`

	// Method and URL of the request. The URL may hold placeholders after its
	// host.
	Method string `yaml:"method"`
	URL    string `yaml:"url"`
	// Headers and Params (of the URL's query) of every request to this tool,
	// the query's included.
	Headers []Param `yaml:"headers"`
	Params  []Param `yaml:"params"`
	// Body is a template. Without one the body is the operation's request,
	// byte for byte (and empty for GET, HEAD and DELETE).
	Body string `yaml:"body"`
	// ContentType of the body: application/json, another type that ends in
	// +json, or application/x-www-form-urlencoded (which needs a Body).
	ContentType string `yaml:"content_type"`

	// OperationID and RunID say where the identities go, so that a person can
	// find at the remote what the ledger speaks of.
	OperationID Place `yaml:"operation_id"`
	RunID       Place `yaml:"run_id"`
	// Incarnation and Epoch say where the operation's fence goes; by default
	// nowhere, since few receivers keep a high-water.
	Incarnation Place `yaml:"incarnation"`
	Epoch       Place `yaml:"epoch"`
	// Key says where what the remote deduplicates by (or names the effect by)
	// goes.
	Key Key `yaml:"key"`
	// Marks are added to the call and not to a query.
	Marks []Mark `yaml:"marks"`

	// Answers are tried in order before the rules of HTTP; the first that fits
	// says what an answer means.
	Answers []Rule `yaml:"answers"`
	// RemoteID and Result are JSON Pointers into an answer: the remote's own
	// name for the effect, and what the workflow gets ("" is the whole answer).
	RemoteID string `yaml:"remote_id"`
	Result   string `yaml:"result"`
	// RemoteIDIsPath keeps the slashes of ${remote_id} in a URL's path. Nil means
	// as the preset says, else false.
	RemoteIDIsPath *bool `yaml:"remote_id_is_path"`
	// ReplayHeader is the response header that is "true" when the remote replays
	// the result stored for the key.
	ReplayHeader string `yaml:"replay_header"`

	// Query says how to ask what became of an operation; nil if one cannot.
	Query *Query `yaml:"query"`
	// Poll says how to ask about what the tool has accepted and not done; nil if
	// one cannot.
	Poll *Poll `yaml:"poll"`
	// Cancel says how to ask for an operation to be given up; nil if one cannot.
	Cancel *Cancel `yaml:"cancel"`
	// List says how to ask what the tool has done; nil if one cannot.
	List *List `yaml:"list"`
	// Capabilities is what this tool promises.
	Capabilities Promise `yaml:"capabilities"`

	// Timeout bounds one request, all told.
	Timeout time.Duration `yaml:"timeout"`
	// ConnectTimeout bounds name lookup, TCP and TLS: until then nothing of the
	// request has been sent.
	ConnectTimeout time.Duration `yaml:"connect_timeout"`
	// KeepAlive is how long an unused connection is kept; 0s keeps none. A tool
	// of class none never keeps one: a request that meets a connection which
	// the remote is just closing is lost without a trace, and only a person
	// could say what became of it.
	KeepAlive time.Duration `yaml:"keep_alive"`
	// MaxAnswer is how many bytes of an answer are read.
	MaxAnswer int64 `yaml:"max_answer"`
	// HTTP2 is for remotes that speak nothing else.
	HTTP2 bool `yaml:"http2"`
	// Auth, TLS and Proxy say who we are to the tool, and which way we come.
	Auth  Auth  `yaml:"auth"`
	TLS   TLS   `yaml:"tls"`
	Proxy Proxy `yaml:"proxy"`
	// EvidenceHeaders are kept with the evidence beside the usual ones.
	EvidenceHeaders []string `yaml:"evidence_headers"`
}

// Param is one header or query parameter.
type Param struct {
	Name string `yaml:"name"`
	// Prefix goes before the value, such as "Bearer ".
	Prefix string `yaml:"prefix"`
	// Exactly one of the three: a template, the name of an environment
	// variable, or a file that is read anew for each request.
	Value     string `yaml:"value"`
	ValueEnv  string `yaml:"value_env"`
	ValueFile string `yaml:"value_file"`
}

// Place is where an identity goes: any of the three, or nowhere.
type Place struct {
	Header string `yaml:"header"`
	Param  string `yaml:"param"`
	// Field is the name of a member that is added to the request, a JSON object.
	Field string `yaml:"field"`
	// Pointer is the same for a member deeper inside, as a JSON Pointer; objects
	// on the way to it are made.
	Pointer string `yaml:"pointer"`
}

// Mark is a value of the caller's choice and where it goes.
type Mark struct {
	Place `yaml:",inline"`

	Value string `yaml:"value"` // a template
}

// Key is where the key goes and what it looks like.
type Key struct {
	Place `yaml:",inline"`

	// Format is raw (the operation id; the default), quoted (the same as a string
	// of RFC 9651), uuid, uuid4 (the same with a 4 for its version), short
	// (letters and digits, as many as Length) or dns_label (Prefix, a hyphen and
	// 26 letters and digits).
	Format string `yaml:"format"`
	Length int    `yaml:"length"`
	Prefix string `yaml:"prefix"`
}

// Rule says what an answer means.
type Rule struct {
	// Status is any of these; all if empty.
	Status []int `yaml:"status"`
	// Pointer is where to look in the answer. With In, the value there must be
	// one of these (written as text); without, it must be there and not null.
	Pointer string   `yaml:"pointer"`
	In      []string `yaml:"in"`
	// Contains is for answers that are no JSON: the body holds one of these.
	Contains []string `yaml:"contains"`
	// Means is a kind of outcome, such as rejected.
	Means string `yaml:"means"`
}

// Query is how to ask what became of an operation.
type Query struct {
	Method      string  `yaml:"method"`
	URL         string  `yaml:"url"`
	Headers     []Param `yaml:"headers"`
	Params      []Param `yaml:"params"`
	Body        string  `yaml:"body"`
	ContentType string  `yaml:"content_type"`
	// Found is where the answer holds the effect, such as /data/0 for a search.
	// An empty list or null there means absent, if the response is complete.
	// Owner, Answers, RemoteID and Result start from there.
	Found string `yaml:"found"`
	// More points to the field of the whole response that announces another page.
	// By default, common pagination fields are recognised.
	More string `yaml:"more"`
	// MissingIsAbsent treats a response that lacks the path to Found as empty. Set
	// it for an API that omits empty lists.
	MissingIsAbsent bool `yaml:"missing_is_absent"`
	// Owner says how to tell that what was found is this operation's: all of it
	// must hold. Empty if what is found under its name or key cannot be another's.
	Owner    []Owned `yaml:"owner"`
	Answers  []Rule  `yaml:"answers"`
	RemoteID string  `yaml:"remote_id"` // default: the tool's
	Result   string  `yaml:"result"`    // default: the tool's
}

// Promise is tools.Capabilities as it is written in YAML.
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
}

// defaults are those that hold under any preset; the others are filled in once
// it is known (see Config.expand).
func defaults() *Config {
	return &Config{
		OperationID:    Place{Header: "X-Operation-Id"},
		RunID:          Place{Header: "X-Run-Id"},
		Timeout:        15 * time.Second,
		ConnectTimeout: 5 * time.Second,
		KeepAlive:      15 * time.Second,
		MaxAnswer:      verdict.DefaultMaxAnswer,
	}
}

func (p Promise) capabilities(query, cancel bool) tools.Capabilities {
	return tools.Capabilities{
		Class:           tools.Class(p.Class),
		Query:           query,
		Cancel:          cancel,
		ReadOnly:        p.ReadOnly,
		RetentionMS:     p.Retention.Milliseconds(),
		MaxRequestMS:    p.MaxRequest.Milliseconds(),
		SettleMS:        p.Settle.Milliseconds(),
		AbsenceIsProof:  p.AbsenceIsProof,
		ResourceKey:     p.ResourceKey,
		IntentKey:       p.IntentKey,
		Approval:        p.Approval,
		SecondPerson:    p.SecondPerson,
		RejectsMismatch: p.RejectsMismatch != nil && *p.RejectsMismatch,
		OnCancel:        p.OnCancel,
		KeyCheckedFirst: p.KeyCheckedFirst,
	}
}
