package config

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/go-viper/mapstructure/v2"
	"github.com/spf13/viper"
	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Source says which layer a value came from.
type Source string

// The layers, weakest first.
const (
	SourceDefault Source = "default"
	SourceFile    Source = "file"
	SourceEnv     Source = "env"
	SourceFlag    Source = "flag"
)

// Options lists the sources of the configuration. Load uses no home directory, search path or
// environment other than Environ.
type Options struct {
	// File is the YAML file; empty means the one that LEASEHOLD_CONFIG names,
	// or none.
	File string
	// Document, if set, is used as the content of File. Its nodes without a line count as their parent's line.
	Document *yaml.Node
	// Environ is the environment, as os.Environ returns it.
	Environ []string
	// Set holds key=value pairs from flags.
	Set []string
	// SetPlace names the origin of Set in errors. The default is "flag".
	SetPlace string
	// Factories are those of the program. The tools that they define join those of the file.
	Factories []tools.Factory
	// Role, if set, is the process that the configuration is for. Its connection string is then
	// required.
	Role Role
	// AllowEnv lists LEASEHOLD_ variables that the caller reads by itself.
	AllowEnv []string
}

// The key edition selects nothing. Users' files have it with the value 2, so that value is accepted.
const (
	editionKey      = "edition"
	acceptedEdition = 2
)

// Load reads, merges and validates the configuration. Its error is an *Error with all problems,
// unless the file is unreadable.
func Load(o Options) (*Config, error) {
	defaults := Default()
	known := map[string]leaf{editionKey: {editionKey, acceptedEdition}}
	for _, l := range leavesOf(&defaults) {
		known[l.key] = l
	}
	vars := environment(o.Environ)
	name := o.File
	if name == "" {
		name = vars[configVariable]
	}

	var p problems
	f, err := readFile(name, o.Document, known, &p)
	if err != nil {
		return nil, err
	}
	env := readEnv(vars, o, known, envNamedBy(f.tools, f.models), &p)
	setPlace := cmp.Or(o.SetPlace, "flag")
	flags := readSet(o.Set, setPlace, known, &p)
	cfg, edition, err := merge(known, f.values, env, flags)
	if err != nil {
		return nil, err
	}
	cfg.Tools = withLinkedTools(f.tools, o.Factories, &p)
	for i := range cfg.Tools {
		cfg.Tools[i].localOrigin = vars[LocalToolsVariable]
	}
	cfg.Models, cfg.Notify = f.models, withDefaultEvents(f.notify)
	cfg.trace(known, f, env, flags, setPlace)
	if edition != acceptedEdition {
		p.add(editionKey, cfg.places[editionKey], fmt.Sprintf("is %d, but %s", edition, engine.OneEdition))
	}
	cfg.selectTools(o.Role, &p)
	validate(cfg, o.Role, &p)
	if err := p.err(); err != nil {
		return nil, err
	}
	return cfg, nil
}

// merge merges the layers with viper and decodes the result. Every leaf is seeded with its default
// and the result starts empty, so all values come from viper. The environment is passed in as a
// layer, because viper's own lookup cannot detect unknown names and ignores keys that it has not
// seen.
func merge(known map[string]leaf, file, env, flags map[string]any) (_ *Config, edition int, _ error) {
	v := viper.New()
	for key, l := range known {
		v.SetDefault(key, l.value)
	}
	for _, layer := range []map[string]any{file, env} {
		if err := v.MergeConfigMap(nest(layer)); err != nil {
			return nil, 0, fmt.Errorf("merge configuration: %w", err)
		}
	}
	for key, value := range flags {
		v.Set(key, value)
	}
	var merged struct {
		Config  `yaml:",squash"`
		Edition int `yaml:"edition"`
	}
	err := v.UnmarshalExact(&merged, func(d *mapstructure.DecoderConfig) {
		d.TagName = tagName
		d.WeaklyTypedInput = false
		d.DecodeHook = nil
	})
	if err != nil {
		return nil, 0, fmt.Errorf("decode configuration: %w", err)
	}
	return &merged.Config, merged.Edition, nil
}

// nest turns a.b.c: v into the nested maps that viper merges.
func nest(values map[string]any) map[string]any {
	root := map[string]any{}
	for key, value := range values {
		path := strings.Split(key, ".")
		m := root
		for _, name := range path[:len(path)-1] {
			child, ok := m[name].(map[string]any)
			if !ok {
				child = map[string]any{}
				m[name] = child
			}
			m = child
		}
		m[path[len(path)-1]] = value
	}
	return root
}

var keySyntax = regexp.MustCompile(`^[\w.\[\]-]+$`)

// readSet reads the key=value pairs of flags.
func readSet(pairs []string, place string, known map[string]leaf, p *problems) map[string]any {
	values := map[string]any{}
	for _, pair := range pairs {
		key, text, ok := strings.Cut(pair, "=")
		l, isLeaf := known[key]
		section, _, _ := strings.Cut(key, ".")
		switch {
		case !keySyntax.MatchString(key): // it may be a connection string
			p.add("", place, "is not key=value with a key such as database.dsn")
		case !ok:
			p.add("", place, fmt.Sprintf("%q is not key=value", key))
		case isList(section):
			p.add(key, place, section+" are read from the file only")
		case !isLeaf:
			p.add(key, place, "unknown key"+didYouMean(key, keyNames(known)))
		default:
			v, err := l.parseText(text)
			if err != nil {
				p.add(key, place, err.Error())
				continue
			}
			values[key] = v
		}
	}
	return values
}

// trace records the source of each leaf.
func (c *Config) trace(known map[string]leaf, f file, env, flags map[string]any, setPlace string) {
	c.sources = make(map[string]Source, len(known))
	c.places = make(map[string]string, len(known))
	for key, l := range known {
		switch {
		case has(flags, key):
			c.sources[key], c.places[key] = SourceFlag, setPlace
		case has(env, key):
			c.sources[key], c.places[key] = SourceEnv, l.env()
		case has(f.values, key):
			c.sources[key], c.places[key] = SourceFile, f.places[key]
		default:
			c.sources[key] = SourceDefault
		}
	}
}

func has(m map[string]any, key string) bool {
	_, ok := m[key]
	return ok
}

func sortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

// IsInvalid reports whether err is about the content of the configuration, as
// opposed to a file that could not be read.
func IsInvalid(err error) bool {
	var e *Error
	return errors.As(err, &e)
}
