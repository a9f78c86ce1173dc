package redact

import (
	"bytes"
	"encoding/json/jsontext"
	"regexp"
	"strings"
)

// Mark stands for a value that was removed from an error.
const Mark = "***"

var (
	// A URL may be only a path. Its query ends at a space, unless the URL is quoted.
	urlWithQuery = regexp.MustCompile(`"[^\s"?]*/[^\s"?]*\?(?:[^"\n\\]|\\.)*"|/[^\s"?]*\?[^\s"<>]*`)
	queryValue   = regexp.MustCompile(`=[^&]+`)
	urlPassword  = regexp.MustCompile(`(://[^\s"/:@]*:)[^\s"/]+@`)
	// A path of encoding/json does not tell map keys from struct fields. A key of the wrong type is quoted as a value.
	jsonPathV1 = regexp.MustCompile(`(json: cannot unmarshal \w+)(?: .*?)?? into ((?:Go struct field )?\w*)\..*?( of type )`)
	jsonPathV2 = regexp.MustCompile(`(json(?:text)?: .*? within )"(?:[^"\\]|\\.)*"`)
)

// Error masks the parts of an error's text in which libraries quote credentials or data: the query values and the
// password of a URL, and the path in a decoding error of encoding/json. A second call changes nothing.
func Error(text string) string {
	if strings.Contains(text, "?") {
		text = urlWithQuery.ReplaceAllStringFunc(text, func(url string) string {
			start := strings.Index(url, "?")
			end := max(len(strings.TrimRight(url, `"'\.,:;)]}`)), start) // the rest belongs to the sentence
			return url[:start] + Query(url[start:end]) + url[end:]
		})
	}
	if strings.Contains(text, "@") {
		text = urlPassword.ReplaceAllString(text, "${1}"+Mark+"@")
	}
	if strings.Contains(text, "json") {
		text = jsonPathV1.ReplaceAllString(text, "${1} into ${2}."+Mark+"${3}")
		text = jsonPathV2.ReplaceAllString(text, `${1}"`+Mark+`"`)
	}
	return text
}

// Query masks the values in a URL's query.
func Query(query string) string { return queryValue.ReplaceAllLiteralString(query, "="+Mark) }

// Errors applies [Error] to each string of a JSON document, and keeps its layout.
func Errors(doc []byte) []byte {
	var out []byte
	done := 0
	for d := jsontext.NewDecoder(bytes.NewReader(doc), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)); ; {
		before := int(d.InputOffset())
		token, err := d.ReadToken()
		if err != nil {
			break
		}
		if token.Kind() != '"' {
			continue
		}
		if text := token.String(); Error(text) != text {
			start := before + bytes.IndexByte(doc[before:], '"')
			out, _ = jsontext.AppendQuote(append(out, doc[done:start]...), Error(text)) // invalid UTF-8 is replaced
			done = int(d.InputOffset())
		}
	}
	if out == nil {
		return doc
	}
	return append(out, doc[done:]...)
}
