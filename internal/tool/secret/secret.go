// Package secret reads a tool's secrets and redacts them from stored text.
//
// Secrets are read on each use, so a rotated file takes effect without a restart. A Redactor
// removes known secrets in plain, JSON-escaped and URL-escaped form.
//
// Other encodings are not recognised. Neither are secrets of fewer than six bytes, which are easy to guess and would
// match much ordinary text. A Redactor forgets its oldest secrets once it has more than maxSecrets.
package secret

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Source reads a secret on each call. It is safe for concurrent use.
type Source func() (string, error)

// From returns the source for an environment variable or a file. Exactly one must be set.
func From(env, file string) (Source, error) { return Named("value", env, file) }

// Named is like From for the settings name_env and name_file.
func Named(name, env, file string) (Source, error) {
	switch {
	case (env == "") == (file == ""):
		return nil, fmt.Errorf("needs exactly one of %s_env and %s_file", name, name)
	case env != "":
		return func() (string, error) { return fromEnv(env) }, nil
	}
	return func() (string, error) { return fromFile(file) }, nil
}

func fromEnv(name string) (string, error) {
	value := os.Getenv(name)
	if value == "" {
		return "", fmt.Errorf("environment variable %s is empty", name)
	}
	return value, nil
}

func fromFile(path string) (string, error) {
	b, err := os.ReadFile(path)
	if err != nil && strings.Contains(path, tenantPlaceholder) {
		return "", fmt.Errorf("read secret: %w; %s works only in value_file and secret_path_file of an HTTP tool", err, tenantPlaceholder)
	}
	if err != nil {
		return "", fmt.Errorf("read secret: %w", err)
	}
	value := strings.TrimSuffix(strings.TrimSuffix(string(Decode(b)), "\n"), "\r")
	if value == "" {
		return "", fmt.Errorf("read secret: %s is empty", path)
	}
	return value, nil
}

// Decode drops a file's byte order mark, and converts UTF-16 that has one to UTF-8.
func Decode(content []byte) []byte {
	// The decoders replace invalid input and never fail.
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), content)
	return text
}
