package mcptool

import (
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// Config is the config section of a tool of kind mcp.
type Config struct {
	// Server says where the tool lives. Tools with the same settings share one
	// session.
	Server Server `yaml:"server"`
	// Tool is the server's name for it; default: the name in our configuration.
	Tool string `yaml:"tool"`
	// OperationID and RunID name arguments that carry the identities, beside
	// _meta, which always does.
	OperationID string `yaml:"operation_id_argument"`
	RunID       string `yaml:"run_id_argument"`
	// RemoteID and Result are JSON Pointers into a result: the server's own name
	// for the effect, and what the workflow gets ("" is the whole result).
	RemoteID string `yaml:"remote_id"`
	Result   string `yaml:"result"`
	// Errors classify results that have isError set. The first match decides.
	Errors []ErrorRule `yaml:"errors"`
	// ErrorMeans classifies an error that matches no rule. The default is unknown,
	// because a handler can fail after its effect, or rejected for a read-only tool.
	ErrorMeans string `yaml:"error_means"`
	// Query says how to ask what became of an operation; nil if one cannot.
	Query *Query `yaml:"query"`
	// List says how to ask what the tool has done; nil if one cannot.
	List *List `yaml:"list"`
	// Capabilities is what this tool promises.
	Capabilities Promise `yaml:"capabilities"`
	// Timeout bounds one call, the making of a session included.
	Timeout time.Duration `yaml:"timeout"`
}

// ErrorRule classifies a result that has isError set.
type ErrorRule struct {
	// Contains requires one of these substrings in the result's first text.
	Contains []string `yaml:"contains"`
	// Pointer requires a non-null value in the result, and In that it is one of these.
	Pointer string   `yaml:"pointer"`
	In      []string `yaml:"in"`
	// Means is rejected, not_executed, in_progress, key_conflict or unknown.
	Means string `yaml:"means"`
}

// Server is a command that is spoken to over its standard input and output, or
// a URL that speaks streamable HTTP.
type Server struct {
	Command string   `yaml:"command"`
	Args    []string `yaml:"args"`
	Dir     string   `yaml:"dir"`
	// Env is all that the command gets beside PATH, HOME, TMPDIR and LANG: our
	// own environment may hold the database's password.
	Env []Param `yaml:"env"`

	URL     string  `yaml:"url"`
	Headers []Param `yaml:"headers"`

	// MaxAnswer is how many bytes one message of the server may have.
	MaxAnswer int `yaml:"max_answer"`
}

// Param is one header or environment variable.
type Param struct {
	Name string `yaml:"name"`
	// Prefix goes before the value, such as "Bearer ".
	Prefix string `yaml:"prefix"`
	// Exactly one of the three: the value, the name of an environment variable,
	// or a file. A header's secret is read for each request, a command's at its
	// start.
	Value     string `yaml:"value"`
	ValueEnv  string `yaml:"value_env"`
	ValueFile string `yaml:"value_file"`
}

// Query is how to ask what became of an operation: another tool of the same
// server, which must have no effect.
type Query struct {
	Tool string `yaml:"tool"`
	// Arguments of the call. A string may be or hold ${operation_id},
	// ${run_id}, ${remote_id} or ${request/pointer}.
	Arguments map[string]any `yaml:"arguments"`
	// Found is where the result holds the effect. Null, "" or an empty list there
	// means absent, if the result is complete. remote_id and result start there.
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
		Capabilities: Promise{Class: string(tools.ClassNone), MaxRequest: time.Minute},
		Timeout:      30 * time.Second,
	}
}
