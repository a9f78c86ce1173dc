package migrations

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/pressly/goose/v3"
)

// source is the desired state of the database, read from the migration files.
type source struct {
	schema   fs.FS
	versions []version // ascending, never empty
	roles    script
	// functions are in the order of their paths.
	functions []script
	// grants and triggers are those statements of the function files. They are applied after all functions.
	grants, triggers []script
	// digest covers roles, functions and their protocol, which have no version of their own.
	digest string
	// protocol and minimum are those of the release.
	protocol, minimum int64
}

type script struct{ name, text string }

// extract takes the statements that match pattern out of s. It leaves their line breaks in place, so that errors report
// the right line.
func (s script) extract(pattern *regexp.Regexp) (rest script, statements []string) {
	s.text = pattern.ReplaceAllStringFunc(s.text, func(statement string) string {
		statements = append(statements, statement)
		return strings.Repeat("\n", strings.Count(statement, "\n"))
	})
	return s, statements
}

type version struct {
	number int64
	script
}

func (s source) target() int64 { return s.versions[len(s.versions)-1].number }

// downMarker begins the part of a schema file that reverts it.
const downMarker = "\n-- +goose Down\n"

// schemaScripts returns the schema files without their Down sections.
func (s source) schemaScripts() []script {
	scripts := make([]script, len(s.versions))
	for i, v := range s.versions {
		text, _, _ := strings.Cut(v.text, downMarker)
		scripts[i] = script{v.name, text}
	}
	return scripts
}

func readSource(r release) (source, error) {
	s, fsys := source{protocol: r.protocol, minimum: r.minimum}, r.files
	var err error
	if s.roles, err = readScript(fsys, "roles.sql"); err != nil {
		return s, err
	}
	if s.schema, err = fs.Sub(fsys, "schema"); err != nil {
		return s, fmt.Errorf("open schema migrations: %w", err)
	}
	names, err := fs.Glob(s.schema, "*.sql")
	if err != nil {
		return s, fmt.Errorf("list schema migrations: %w", err)
	}
	for _, name := range names {
		number, err := goose.NumericComponent(name)
		if err != nil {
			return s, fmt.Errorf("read version of %s: %w", name, err)
		}
		file, err := readScript(s.schema, name)
		if err != nil {
			return s, err
		}
		s.versions = append(s.versions, version{number, file})
	}
	if len(s.versions) == 0 {
		return s, errors.New("no schema migration is embedded")
	}
	slices.SortFunc(s.versions, func(a, b version) int { return int(a.number - b.number) })

	if names, err = functionFiles(fsys); err != nil {
		return s, fmt.Errorf("list functions: %w", err)
	}
	hash := sha256.New()
	fmt.Fprintf(hash, "protocol %d %d\n", s.protocol, s.minimum)
	fmt.Fprintf(hash, "%s %d\n%s", s.roles.name, len(s.roles.text), s.roles.text)
	for _, name := range names {
		file, err := readScript(fsys, name)
		if err != nil {
			return s, err
		}
		rest, triggers := file.extract(triggerStatement)
		rest, grants := rest.extract(grantStatement)
		for _, text := range triggers {
			s.triggers = append(s.triggers, script{"trigger " + strings.Join(triggersIn(script{text: text}), ", ") + " of " + name, text})
		}
		if len(grants) > 0 {
			s.grants = append(s.grants, script{"grants of " + name, strings.Join(grants, "\n")})
		}
		s.functions = append(s.functions, rest)
		fmt.Fprintf(hash, "%s %d\n%s", name, len(file.text), file.text)
	}
	s.digest = hex.EncodeToString(hash.Sum(nil))
	return s, nil
}

// functionFiles lists the SQL files below functions/, in lexical order.
func functionFiles(fsys fs.FS) (names []string, err error) {
	err = fs.WalkDir(fsys, "functions", func(name string, _ fs.DirEntry, err error) error {
		if path.Ext(name) == ".sql" {
			names = append(names, name)
		}
		return err
	})
	return names, err
}

func readScript(fsys fs.FS, name string) (script, error) {
	text, err := fs.ReadFile(fsys, name)
	if err != nil {
		return script{}, fmt.Errorf("read %s: %w", name, err)
	}
	return script{name: name, text: string(text)}, nil
}

// Digest identifies the embedded schema, functions and roles. Two programs with the same digest
// build the same database.
func Digest() (string, error) {
	s, err := readSource(thisRelease())
	if err != nil {
		return "", err
	}
	hash := sha256.New()
	fmt.Fprintln(hash, s.digest)
	for _, v := range s.versions {
		fmt.Fprintf(hash, "%s %d\n%s", v.name, len(v.text), v.text)
	}
	return hex.EncodeToString(hash.Sum(nil)), nil
}
