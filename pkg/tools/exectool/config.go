package exectool

import (
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// Config is the config section of a tool of kind exec.
type Config struct {
	// Command is the program's absolute path and its arguments. It is run without a shell.
	Command []string `yaml:"command"`
	// Query is an optional command that looks up an operation.
	Query []string `yaml:"query"`
	// List is an optional command that lists past effects.
	List []string `yaml:"list"`
	// Dir is the working directory, an absolute path.
	Dir string `yaml:"dir"`
	// Env is added to PATH and LANG. Nothing is inherited, to protect other tools'
	// secrets.
	Env []Variable `yaml:"env"`
	// RemoteID is a JSON Pointer to the effect's ID in the output.
	RemoteID string `yaml:"remote_id"`

	// Capabilities declares how the tool behaves.
	Capabilities Promise `yaml:"capabilities"`

	// Timeout is the time until SIGTERM, and Grace the further time until SIGKILL.
	Timeout time.Duration `yaml:"timeout"`
	Grace   time.Duration `yaml:"grace"`
	// MaxAnswer is how many bytes of the output are kept.
	MaxAnswer int `yaml:"max_answer"`
}

// Variable is one environment variable.
type Variable struct {
	Name string `yaml:"name"`
	// Set one of a literal, an environment variable, or a file read for each call.
	Value     string `yaml:"value"`
	ValueEnv  string `yaml:"value_env"`
	ValueFile string `yaml:"value_file"`
}

// Promise is the capabilities section of the configuration.
type Promise tools.CapabilityConfig

func defaults() *Config {
	return &Config{
		Dir:          "/",
		Capabilities: Promise{Class: string(tools.ClassNone), MaxRequest: verdict.DefaultMaxRequest},
		Timeout:      15 * time.Second,
		Grace:        2 * time.Second,
		MaxAnswer:    verdict.DefaultMaxAnswer,
	}
}
