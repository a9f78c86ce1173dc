package tools

import (
	"context"

	"github.com/leasehold/leasehold/internal/tool/secret"
)

// Secret says where a credential is: in an environment variable or in a file. It does not hold the value,
// so it is safe to print. An adapter's settings can have a field of this type.
type Secret struct {
	Env  string `yaml:"value_env"`
	File string `yaml:"value_file"`
}

// Validate checks that exactly one field is set. It reads nothing, so [Factory.Describe] may call it.
func (s Secret) Validate() error {
	_, err := secret.From(s.Env, s.File)
	return err
}

// Read returns the current value, without a file's final newline. An empty value is an error.
//
// Call Read in each tool call or query, and pass the context of that call or query. A rotated file then takes effect at
// once. Copies of the value are also removed from the result, the evidence and the log of a panic. Values of fewer than
// six bytes are not removed, nor are encodings other than those of JSON and URLs.
//
// With the context of a workflow or its step, the value is removed only from errors.
func (s Secret) Read(ctx context.Context) (string, error) {
	read, err := secret.From(s.Env, s.File)
	if err != nil {
		return "", err
	}
	value, err := read()
	secret.Tracked(ctx).Learn(value)
	if files, ok := secret.Watched(ctx); ok && s.File != "" {
		files.Add(s.File, value)
	}
	return value, err
}
