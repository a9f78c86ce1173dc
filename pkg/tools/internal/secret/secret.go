// Package secret reads a tool's secrets and cuts them out of what is kept.
//
// It promises that a secret is read when it is needed, so that a rotated file
// takes effect without a restart, and that a known secret is not found in what
// a Redactor returns, be it as it is, as the inside of a JSON string or escaped
// for a URL.
//
// It does not promise to recognise a secret that somebody encoded otherwise, nor
// one of fewer than six bytes: cutting those out would destroy half of every
// answer, and guessing them is easy anyway. A Redactor forgets the secrets that
// were learnt longest ago once it knows more than a tool can have in use.
package secret

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Source yields a secret each time that it is asked. It is safe for concurrent
// use.
type Source func() (string, error)

// From is the source that a pair of settings names: an environment variable or
// a file, exactly one of the two.
func From(env, file string) (Source, error) { return Named("value", env, file) }

// Named is From for a pair of settings that begin with name: name_env and
// name_file.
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
