package config

import (
	"encoding/json"
	"net/url"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/pkg/protocol"
)

var secretName = regexp.MustCompile(
	`(?i)(passw|secret|token|credential|authorization|cookie|(api|access|private|signing)[_-]?key)`)

// connectionString matches a text that has a DSN or a Redis URL. No part of one is printed.
var connectionString = regexp.MustCompile(`(?i)\b(postgres(ql)?|rediss?):/|(^|[\s;'"])(ssl|pg)?password\s*=`)

// secretKey reports whether a value under this name is likely a secret. File names, variable names
// and token_url are not.
func secretKey(name string) bool {
	return secretName.MatchString(name) && name != "token_url" &&
		!strings.HasSuffix(name, "_file") && !strings.HasSuffix(name, "_env")
}

// maskNode returns a copy of an adapter's section that is safe to print. The adapter's fields are
// unknown here, so it masks by heuristics: names such as password or api_key, {name: Authorization,
// value: …} pairs, connection strings, and passwords in URLs. A secret under another name is
// printed, so secrets belong in *_file or *_env settings.
func maskNode(n *yaml.Node) *yaml.Node {
	if n == nil {
		return nil
	}
	c := *n
	c.Anchor, c.HeadComment, c.LineComment, c.FootComment = "", "", "", ""
	c.Content = make([]*yaml.Node, len(n.Content))
	switch n.Kind {
	case yaml.MappingNode:
		pairIsSecret := secretKey(scalarUnder(n, "name"))
		for i := 0; i+1 < len(n.Content); i += 2 {
			key, value := n.Content[i], n.Content[i+1]
			c.Content[i] = key
			if secretKey(key.Value) || pairIsSecret && key.Value == "value" {
				value = &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: masked, Style: yaml.DoubleQuotedStyle}
			}
			c.Content[i+1] = maskNode(value)
		}
	case yaml.ScalarNode:
		if connectionString.MatchString(n.Value) {
			c.Value, c.Style = masked, yaml.DoubleQuotedStyle
		} else if strings.Contains(n.Value, "://") && strings.Contains(n.Value, "@") {
			c.Value = maskURL(n.Value)
		}
	case yaml.SequenceNode, yaml.DocumentNode, yaml.AliasNode:
		for i, child := range n.Content {
			c.Content[i] = maskNode(child)
		}
	}
	return &c
}

func scalarUnder(n *yaml.Node, key string) string {
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key && n.Content[i+1].Kind == yaml.ScalarNode {
			return n.Content[i+1].Value
		}
	}
	return ""
}

// maskURL masks the secrets in a URL. It works on the text, because a template does not parse as a
// URL and encoding would turn *** into %2A%2A%2A.
func maskURL(address string) string {
	scheme, rest, _ := strings.Cut(address, "://")
	end := strings.IndexAny(rest, "/?#")
	if end < 0 {
		end = len(rest)
	}
	authority, tail := rest[:end], rest[end:]
	if strings.Contains(tail, "@") {
		// A password with an unescaped slash or question mark ends up here.
		return masked
	}
	if at := strings.LastIndexByte(authority, '@'); at >= 0 {
		user, _, hasPassword := strings.Cut(authority[:at], ":")
		if hasPassword {
			authority = user + ":" + masked + authority[at:]
		}
	}
	path, query, hasQuery := strings.Cut(tail, "?")
	if hasQuery {
		path += "?" + maskQuery(query)
	}
	return scheme + "://" + authority + path
}

func maskQuery(raw string) string {
	pairs := strings.Split(raw, "&")
	for i, p := range pairs {
		key, _, _ := strings.Cut(p, "=")
		if name, err := url.QueryUnescape(key); err != nil || secretKey(name) {
			pairs[i] = key + "=" + masked
		}
	}
	return strings.Join(pairs, "&")
}

// MaskCall masks the query parameters, headers and body fields of an HTTP request whose names suggest a secret. It
// changes address and header in place, and returns the masked body. Without masking, a call's preview could show an
// approver secrets from the configuration file.
func MaskCall(address *url.URL, header map[string][]string, body []byte) string {
	address.RawQuery = maskQuery(address.RawQuery)
	for name := range header {
		if secretKey(name) || secretHeader.MatchString(name) && name != "Idempotency-Key" {
			header[name] = []string{masked}
		}
	}
	shown, err := protocol.ReplaceEach(body, func(pointer string, value json.RawMessage) (json.RawMessage, error) {
		if value[0] == '"' && secretKey(pointer[strings.LastIndexByte(pointer, '/')+1:]) {
			return json.RawMessage(`"` + masked + `"`), nil
		}
		return nil, nil
	})
	if err != nil {
		return maskQuery(string(body)) // it is a form
	}
	return string(shown)
}

var secretHeader = regexp.MustCompile(`(?i)auth|key|signature`)
