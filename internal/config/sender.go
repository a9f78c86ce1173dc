package config

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// contractSettings returns the adapter settings that are part of a sender's contract: those that say where a request goes, and how
// the service recognizes a resend. A name also covers the settings nested under it. For any other kind of adapter it returns
// nil, and the contract depends only on the tool's capabilities.
func contractSettings(kind string) []string {
	switch kind {
	case "http":
		return []string{"preset", "url", "key", "operation_id", "marks", "query.url", "query.owner", "cancel.url"}
	case "mcp":
		return []string{"server.url", "server.command", "tool", "operation_id_argument", "query.tool"}
	case "exec":
		return []string{"command", "query"}
	case "sql":
		return []string{"dsn"}
	}
	return nil
}

// sender describes how a dispatcher or reconciler with this configuration calls the tool.
func (t Tool) sender(c tools.Capabilities, factories []tools.Factory) (rules.Sender, error) {
	s := rules.Sender{Contract: "read_only", Capabilities: c.Snapshot(), Protects: []rules.Field{}}
	for _, f := range t.Rules(c).Protected {
		// Each rule also satisfies omit-from-logs for its field, because every action keeps the field out of the log.
		s.Protects = append(s.Protects, f, rules.Field{Part: f.Part, Field: f.Field, Action: string(datapolicy.ActionOmit)})
	}
	if c.ReadOnly {
		return s, nil
	}
	settings, err := Settings(t.withLogicalOrigin(), factories)
	if err != nil {
		return s, err
	}
	digest := func(urlPart *regexp.Regexp, names []string) string {
		sum := sha256.New()
		fmt.Fprintln(sum, t.Kind, c.Class)
		if names != nil {
			writeSettings(sum, reflect.ValueOf(settings), "", names, urlPart)
		}
		return hex.EncodeToString(sum.Sum(nil)[:8])
	}
	var call, query []string
	for _, name := range contractSettings(t.Kind) {
		if section, _, _ := strings.Cut(name, "."); section == "query" || section == "cancel" {
			query = append(query, name)
		} else {
			call = append(call, name)
		}
	}
	if query != nil {
		query = append(query, "query.params.name", "query.params.value")
	}
	s.Contract = digest(urlOrigin, contractSettings(t.Kind))
	s.Paths = rules.Paths{Call: digest(urlPath, call), Query: digest(wholeURL, query)}
	return s, nil
}

// Mapping returns a digest of the settings that turn a request into an HTTP call, or "" for another kind of tool.
// It leaves out where secrets are read from, which may differ between roles.
func (t Tool) Mapping(factories []tools.Factory) string {
	t = t.withLogicalOrigin()
	settings, err := Settings(t, factories)
	if err != nil || t.Kind != "http" || t.Config == nil {
		return ""
	}
	names := []string{"preset", "method", "body", "content_type", "marks"}
	for _, list := range []string{"headers", "params", "form"} {
		names = append(names, list+".name", list+".prefix", list+".value", list+".style", list+".explode")
	}
	digest := sha256.New()
	fmt.Fprintln(digest, scalarUnder(t.Config, "url"))
	writeSettings(digest, reflect.ValueOf(settings), "", names, urlOrigin)
	return hex.EncodeToString(digest.Sum(nil)[:8])
}

// LocalToolsVariable is private to `leasehold serve`. It tells the roles at which origin their replica serves the app's tools.
const LocalToolsVariable = EnvPrefix + "SERVE_LOCAL_TOOLS"

// logicalOrigin replaces the origin in LocalToolsVariable when a tool's settings are digested. Nothing connects to it.
const logicalOrigin = "http://serve.invalid"

// withLogicalOrigin replaces the local address in the url of an app's tool with logicalOrigin. The url is then the same
// on every replica of `leasehold serve`, whatever the app's port. With different urls, a reconciler would conclude that
// another replica's unknown calls went to a different service, and would leave them to an operator.
func (t Tool) withLogicalOrigin() Tool {
	if t.localOrigin == "" || t.Config == nil {
		return t
	}
	section := *t.Config
	section.Content = slices.Clone(section.Content)
	for pair := range slices.Chunk(section.Content, 2) {
		if path, local := strings.CutPrefix(pair[len(pair)-1].Value, t.localOrigin+"/"); local && pair[0].Value == "url" {
			pair[1] = &yaml.Node{Kind: yaml.ScalarNode, Value: logicalOrigin + "/" + path}
		}
	}
	t.Config = &section
	return t
}

// These select the part of a url that a digest covers.
var (
	urlOrigin = regexp.MustCompile(`^[^/]*//[^/?#]*`)
	urlPath   = regexp.MustCompile(`^[^?#]*`)
	wholeURL  = regexp.MustCompile(`^[^#]*`)
)

// writeSettings writes to w the nonzero settings in v that names lists. It skips zero values so that adding a setting
// to an adapter does not change the digests of this text, which are stored with operations.
func writeSettings(w io.Writer, v reflect.Value, path string, names []string, urlPart *regexp.Regexp) {
	named := slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(path+".", name+".") })
	switch {
	case !v.IsValid() || v.IsZero():
	case named && v.Type() == reflect.TypeFor[*bool](): // false differs from unset
		fmt.Fprintln(w, path, v.Elem())
	case v.Kind() == reflect.Pointer:
		writeSettings(w, v.Elem(), path, names, urlPart)
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			writeSettings(w, v.Index(i), path, names, urlPart)
		}
	case v.Kind() == reflect.Struct:
		for f, value := range v.Fields() {
			name, _, _ := strings.Cut(f.Tag.Get(tagName), ",")
			if f.IsExported() {
				writeSettings(w, value, strings.TrimSuffix(join(path, name), "."), names, urlPart)
			}
		}
	case named && strings.HasSuffix("."+path, ".url"):
		fmt.Fprintln(w, path, urlOrigin.ReplaceAllStringFunc(urlPart.FindString(v.String()), strings.ToLower))
	case named:
		fmt.Fprintf(w, "%s %q\n", path, fmt.Sprint(v))
	}
}
