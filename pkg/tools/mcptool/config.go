package mcptool

import (
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// Config is the config section of a tool of kind mcp.
type Config struct {
	// Server is the server to call. Tools with identical settings share its sessions.
	Server Server `yaml:"server"`
	// Tool is the server's name for the tool. It defaults to the configured name.
	Tool string `yaml:"tool"`
	// OperationID and RunID name optional arguments that receive the IDs, in addition
	// to _meta.
	OperationID string `yaml:"operation_id_argument"`
	RunID       string `yaml:"run_id_argument"`
	// RemoteID and Result are JSON Pointers to the effect's ID and the workflow's
	// result. An empty Result selects everything.
	RemoteID string `yaml:"remote_id"`
	Result   string `yaml:"result"`
	// Errors classify JSON-RPC errors and results that have isError set. The first match
	// decides.
	Errors []ErrorRule `yaml:"errors"`
	// ErrorMeans classifies an isError result that matches no rule. For a read-only tool it defaults to "rejected". For other
	// tools it defaults to "unknown", because a handler can fail after its effect.
	ErrorMeans string `yaml:"error_means"`
	// Query enables looking up unknown operations.
	Query *Query `yaml:"query"`
	// List enables listing past effects.
	List *List `yaml:"list"`
	// Capabilities declares how the tool behaves.
	Capabilities Promise `yaml:"capabilities"`
	// Timeout limits one call, including session setup.
	Timeout time.Duration `yaml:"timeout"`
	// Exclude lists the server's names of tools that an entry such as fs.* does not offer.
	Exclude []string `yaml:"exclude"`
	// TrustAnnotations treats the tools of such an entry as read-only if they have readOnlyHint.
	TrustAnnotations bool `yaml:"trust_annotations"`

	// inPattern is set for an entry such as fs.*, whose Tool is empty, and for its overrides.
	inPattern bool
}

// ErrorRule classifies a result that has isError set or, with Codes, a JSON-RPC error.
type ErrorRule struct {
	// Contains requires one of these substrings in the result's first text.
	Contains []string `yaml:"contains"`
	// Pointer requires a non-null value in the result, and In that it is one of these.
	Pointer string   `yaml:"pointer"`
	In      []string `yaml:"in"`
	// Means is rejected, not_executed, in_progress, key_conflict or unknown.
	Means string `yaml:"means"`
	// Codes selects JSON-RPC errors. Contains then reads their message, and Pointer
	// reads {"code", "data", "error"}.
	Codes []int64 `yaml:"codes"`
}

// Server is a stdio command or a streamable HTTP endpoint.
type Server struct {
	Command string   `yaml:"command"`
	Args    []string `yaml:"args"`
	Dir     string   `yaml:"dir"`
	// Env is added to PATH, HOME, TMPDIR and LANG. Nothing else is inherited.
	Env []Param `yaml:"env"`

	URL     string  `yaml:"url"`
	Headers []Param `yaml:"headers"`
	// Auth, TLS and Proxy are as for an HTTP tool.
	Auth  httptool.Auth  `yaml:"auth"`
	TLS   httptool.TLS   `yaml:"tls"`
	Proxy httptool.Proxy `yaml:"proxy"`

	// MaxAnswer is how many bytes one message of the server may have.
	MaxAnswer int `yaml:"max_answer"`

	// ProcessPerTenant, if false, lets all tenants share one process of Command. By default each has its own.
	ProcessPerTenant *bool `json:",omitempty" yaml:"process_per_tenant"`
	// MaxSessions is how many tenants, besides the default one, keep a session. Above that number, idle sessions are
	// closed. Zero means 100 if URL is set, and 16 if Command is set.
	MaxSessions int `json:",omitempty" yaml:"max_sessions"`
}

// Param is one header or environment variable.
type Param struct {
	Name string `yaml:"name"`
	// Prefix goes before the value, such as "Bearer ".
	Prefix string `yaml:"prefix"`
	// Set one of a literal, an environment variable or a file. Secrets are read for
	// each HTTP request, or when the command starts.
	Value     string `yaml:"value"`
	ValueEnv  string `yaml:"value_env"`
	ValueFile string `yaml:"value_file"`
}

// Query names a read-only tool of the same server that looks up an operation.
type Query struct {
	Tool string `yaml:"tool"`
	// Arguments of the call. A string may be or hold ${operation_id},
	// ${run_id}, ${remote_id} or ${request/pointer}.
	Arguments map[string]any `yaml:"arguments"`
	// Found points to the effect in the query's result. Null, "" or an empty list there means absent, if the result is
	// complete. The pointers remote_id and result are relative to Found.
	Found string `yaml:"found"`
	// More points to the field of the whole response that announces another page.
	// By default, common pagination fields are recognised.
	More string `yaml:"more"`
	// MissingIsAbsent treats a response that lacks the path to Found as empty. Set
	// it for an API that omits empty lists.
	MissingIsAbsent bool `yaml:"missing_is_absent"`
}

// Promise is the capabilities section of the configuration.
type Promise tools.CapabilityConfig

func defaults() *Config {
	return &Config{
		Server:       Server{MaxAnswer: verdict.DefaultMaxAnswer},
		Capabilities: Promise{Class: string(tools.ClassNone), MaxRequest: verdict.DefaultMaxRequest},
		Timeout:      30 * time.Second,
	}
}
