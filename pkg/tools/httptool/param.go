package httptool

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/internal/tool/secret"
)

// The styles of OpenAPI: spec.openapis.org/oas/v3.1.1#style-values.
const (
	styleSimple = "simple"
	styleForm   = "form"
	styleSpace  = "spaceDelimited"
	stylePipe   = "pipeDelimited"
	styleDeep   = "deepObject"
)

// param is a validated header, query parameter or form field.
type param struct {
	name    string // "" sends each member of an object under its own name
	prefix  string
	value   template
	secret  *credential // nil for a template
	style   string      // "" for text
	explode bool
	header  bool
}

// pair is a name and its value. The value is already escaped, because delimiters must not be.
type pair struct{ name, value string }

func (c *checker) paramList(key string, list []Param, allowed []string, header bool) []param {
	var out []param
	for i, p := range list {
		at := fmt.Sprintf("%s[%d]", key, i)
		if header {
			c.headerName(at+".name", p.Name)
		} else if p.Name == "" && p.Style == "" {
			c.refuse(at+".name", "is missing")
		}
		made := param{name: p.Name, prefix: p.Prefix, header: header, style: p.Style, explode: p.Style == styleForm}
		var err error
		switch {
		case p.ValueEnv == "" && p.ValueFile == "":
			made.value, err = parseWithOptional(p.Prefix+p.Value, always(asText), allowed)
			c.add(at+".value", err)
		case p.Value != "" || p.ValueEnv != "" && p.ValueFile != "":
			c.refuse(at, "has more than one of value, value_env and value_file")
		default:
			made.secret, err = newCredential("value", p.ValueEnv, p.ValueFile)
			c.add(at, err)
		}
		// A missing optional field omits the whole parameter. That would also drop any other placeholder in it, such as
		// the idempotency key.
		if made.value.hasOptional() && len(made.value.placeholders()) > 1 {
			c.refuse(at+".value", "an optional placeholder must be the only one")
		}
		if p.Explode != nil {
			made.explode = *p.Explode
		}
		if p.Style != "" || p.Explode != nil {
			c.style(at, made)
		}
		out = append(out, made)
	}
	return out
}

func (c *checker) style(at string, p param) {
	styles := []string{styleForm, styleSpace, stylePipe, styleDeep}
	if p.header {
		styles = []string{styleSimple}
	}
	if !slices.Contains(styles, p.style) {
		c.refuse(at+".style", "%q is not one of %s", p.style, strings.Join(styles, ", "))
	}
	if len(p.value.parts) != 1 || !p.value.uses(exprRequest) {
		c.refuse(at+".value", "must be one ${request/...} placeholder, because the entry has a style")
	}
}

// pairs returns what p adds to a request. An error other than errUnfit may be temporary.
func (p param) pairs(v values, known *secret.Redactor) ([]pair, error) {
	if p.secret != nil {
		value, err := v.read(p.secret)
		if err != nil {
			return nil, err
		}
		known.Learn(value)
		return []pair{{p.name, p.escape(p.prefix + value)}}, nil
	}
	if slices.ContainsFunc(p.value.parts, v.omits) {
		return nil, nil
	}
	if p.style == "" {
		text, err := p.value.render(v)
		if err != nil {
			return nil, unfit(p.name, err)
		}
		return []pair{{p.name, p.escape(text)}}, nil
	}
	expr := p.value.parts[0].expr
	token, err := v.token(expr)
	if err == nil && p.name == "" && token[0] != '{' {
		if v.preview && string(token) == hiddenToken {
			return []pair{{hidden, hidden}}, nil
		}
		err = errors.New("is not an object")
	}
	var pairs []pair
	if err == nil {
		pairs, err = p.serialize(p.name, token)
	}
	if err == nil && len(pairs) == 0 && p.name != "" && !p.value.hasOptional() {
		err = errors.New("is null or empty, but not optional")
	}
	if err != nil {
		return nil, unfit("${"+expr+"}", err)
	}
	return pairs, nil
}

func (p param) escape(text string) string {
	if p.header {
		return text
	}
	return url.QueryEscape(text)
}

// serialize encodes a value in p's style. As in RFC 6570, null and an empty object add nothing. An empty array is an error,
// because omitting the parameter would turn a filter that matches nothing into one that matches everything.
func (p param) serialize(name string, token json.RawMessage) (out []pair, err error) {
	list, object := members(token), token[0] == '{'
	switch {
	case token[0] == '[' && len(list) == 0:
		return nil, fmt.Errorf("%s is an empty array, which a parameter cannot express", name)
	case token[0] == 'n', object && len(list) == 0:
		return nil, nil
	case len(list) == 0:
		return []pair{{name, p.text(token)}}, nil
	case name != "" && p.style != styleDeep && (!p.explode || p.header):
		if slices.ContainsFunc(list, p.splits) {
			return nil, fmt.Errorf("a value of %s contains the delimiter of style %s", name, p.style)
		}
		return []pair{{name, p.join(list, object)}}, nil
	}
	for _, m := range list {
		pairs := []pair{{m.name, p.text(m.value)}}
		switch {
		case p.style == styleDeep && name != "":
			pairs, err = p.serialize(name+"["+m.name+"]", m.value)
		case !object:
			pairs[0].name = name
		case p.style == styleDeep, m.value[0] == '[':
			pairs, err = p.serialize(m.name, m.value)
		}
		if err != nil {
			return nil, err
		}
		out = append(out, pairs...)
	}
	return out, nil
}

// splits reports whether the service would read m as several values. Style form escapes a comma
// inside a value, and a header has quoting rules of its own.
func (p param) splits(m member) bool {
	escaped := p.escape(m.name) + p.text(m.value)
	return p.style == stylePipe && strings.Contains(escaped, p.escape("|")) || p.style == styleSpace && strings.Contains(escaped, p.escape(" "))
}

// join encodes an array or object as one delimited value.
func (p param) join(list []member, object bool) string {
	delimiter := ","
	switch p.style {
	case styleSpace:
		delimiter = "%20"
	case stylePipe:
		delimiter = "%7C"
	}
	texts := make([]string, len(list))
	for i, m := range list {
		texts[i] = p.text(m.value)
		if object && p.explode {
			texts[i] = p.escape(m.name) + "=" + texts[i]
		} else if object {
			texts[i] = p.escape(m.name) + delimiter + texts[i]
		}
	}
	return strings.Join(texts, delimiter)
}

// text escapes one value. A nested one is sent as JSON, which is OpenAPI's default in a form.
func (p param) text(token json.RawMessage) string {
	text, err := scalar(token)
	if err != nil {
		text = string(token)
	}
	return p.escape(text)
}

// member is a member of an object, or an element of an array with its index as the name.
type member struct {
	name  string
	value json.RawMessage
}

// members returns the parts of an object or array that are not null. Other values have none.
func members(token json.RawMessage) []member {
	var (
		object map[string]json.RawMessage
		array  []json.RawMessage
		list   []member
	)
	if json.Unmarshal(token, &object) == nil {
		for _, name := range slices.Sorted(maps.Keys(object)) {
			list = append(list, member{name, object[name]})
		}
	} else if json.Unmarshal(token, &array) == nil {
		for i, value := range array {
			list = append(list, member{strconv.Itoa(i), value})
		}
	}
	return slices.DeleteFunc(list, func(m member) bool { return m.value[0] == 'n' })
}

// encodeParams appends list to an encoded query string or form. The members of an object in the request can become parameters.
// encodeParams refuses such a member if the tool configures a parameter of the same name. Otherwise the request could override
// a credential or the idempotency key.
func encodeParams(encoded string, list []param, v values, known *secret.Redactor) (string, error) {
	fixed, _ := url.ParseQuery(encoded) // it keeps the parts that it can read
	for _, p := range list {
		pairs, err := p.pairs(v, known)
		if err != nil {
			return "", err
		}
		for _, one := range pairs {
			taken := func(other param) bool { return strings.EqualFold(other.name, one.name) }
			if one.name != p.name && (fixed.Has(one.name) || slices.ContainsFunc(list, taken)) {
				return "", unfit(one.name, errors.New("the tool sets a parameter of this name"))
			}
			if encoded != "" {
				encoded += "&"
			}
			encoded += url.QueryEscape(one.name) + "=" + one.value
		}
	}
	return encoded, nil
}
