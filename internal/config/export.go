package config

import (
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// Export returns what another process needs to load c: a file, and the settings of type Secret as environment variables.
// The file has every other setting, whatever its source. Its tools, models and notify sections are copied from document.
func (c *Config) Export(document *yaml.Node) (file []byte, secrets []string, err error) {
	values := map[string]any{}
	for _, l := range leavesOf(c) {
		switch v := l.value.(type) {
		case Secret:
			if !v.IsZero() {
				secrets = append(secrets, l.env()+"="+v.Reveal())
			}
		case time.Duration:
			values[l.key] = shortDuration(v)
		default:
			values[l.key] = v
		}
	}
	for pair := range slices.Chunk(document.Content, 2) {
		if isList(pair[0].Value) {
			values[pair[0].Value] = pair[1]
		}
	}
	file, err = yaml.Marshal(nest(values))
	return file, secrets, err
}

// NamedVariables returns the environment variables from which tools, callbacks and models read secrets.
func (c *Config) NamedVariables() []string { return envNamedBy(c.Tools, c.Models) }

// LoadDatabase loads only the database section of o.Document, with its variables and flags. `leasehold serve` needs the database
// owner's login before it imports the Python app, to remove that login from the app's environment. The whole configuration
// cannot be loaded that early, because the app's tool entries are incomplete until the import.
func LoadDatabase(o Options) (Database, error) {
	only := &yaml.Node{Kind: yaml.MappingNode}
	for pair := range slices.Chunk(o.Document.Content, 2) {
		if pair[0].Value == "database" {
			only.Content = append(only.Content, pair...)
		}
	}
	withPrefix := func(list []string, prefix string) []string {
		return slices.DeleteFunc(slices.Clone(list), func(pair string) bool { return !strings.HasPrefix(pair, prefix) })
	}
	cfg, err := Load(Options{File: o.File, Document: only, Environ: withPrefix(o.Environ, envName("database.")), Set: withPrefix(o.Set, "database.")})
	if err != nil {
		return Database{}, err
	}
	return cfg.Database, nil
}
