package redact_test

import (
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/text/redact"
)

func TestErrorMasksQueryValuesAndPasswords(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`Get "https://a.example/v1?q=a b&api_key=k": EOF`:           `Get "https://a.example/v1?q=***&api_key=***": EOF`,
		`Client error '401' for url 'https://a.example?key=k=='`:    `Client error '401' for url 'https://a.example?key=***'`,
		`Max retries exceeded with url: /v1/x?key=k (Caused by it)`: `Max retries exceeded with url: /v1/x?key=*** (Caused by it)`,
		`GET http://a/?a=1&flag&b=: 500, and /b?c=2.`:               `GET http://a/?a=***&flag&b=: 500, and /b?c=***.`,
		`dial redis://user:p@ss@cache:6379/0`:                       `dial redis://user:***@cache:6379/0`,
		`{"next":"/a?b=1\u0026key=k","n":1}`:                        `{"next":"/a?b=***","n":1}`,

		`is it paid? status=open`:                   "",
		`and/or? a=b`:                               "",
		`http://a.example:80/b, ask ann@a.example`:  "",
		`main.f({0x1?, 0x2?}) /src/main.go:12 +0x1`: "",
	} {
		if want == "" {
			want = text
		}
		if got := redact.Error(text); got != want || redact.Error(got) != want {
			t.Errorf("%s\nbecame %s\nwant   %s", text, got, want)
		}
	}
}

func TestErrorMasksTheKeysInADecodingError(t *testing.T) {
	t.Parallel()
	type account struct{ Limits map[string]int }
	for _, err := range []error{
		json.Unmarshal([]byte(`{"Limits":{"hunter2 a":"x"}}`), new(account)),
		json.Unmarshal([]byte(`{"hunter2":{"1":"x"}}`), new(map[string]map[string]int)),
		json.Unmarshal([]byte(`{"hunter2":1}`), new(map[int]int)),
		jsonv2.Unmarshal([]byte(`{"Limits":{"hunter2":"x"}}`), new(account)),
		jsonv2.Unmarshal([]byte(`{"hunter2":[}`), new(any)),
	} {
		if got := redact.Error(err.Error()); !strings.Contains(err.Error(), "hunter2") || strings.Contains(got, "hunter2") || redact.Error(got) != got {
			t.Errorf("%v\nbecame %s", err, got)
		}
	}
	if text := json.Unmarshal([]byte(`"x"`), new(int)).Error(); redact.Error(text) != text {
		t.Errorf("%s became %s", text, redact.Error(text))
	}
}

func TestErrorsKeepsTheRestOfADocument(t *testing.T) {
	t.Parallel()
	const doc = `{"n": 1.50, "error": "Get \"/a?b=1\u0026c=2\"", "more": ["\u00e9", "/x?y=z"]}`
	if got, want := string(redact.Errors([]byte(doc))), `{"n": 1.50, "error": "Get \"/a?b=***&c=***\"", "more": ["\u00e9", "/x?y=***"]}`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
