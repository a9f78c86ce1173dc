package lostfield_test

import (
	"bytes"
	"encoding/json/jsontext"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/lostfield"
)

type quote struct {
	Next     *quote
	discount string
	cache    string `json:"-"`
}

type money struct{ text string }

func (m money) MarshalText() ([]byte, error) { return []byte(m.text), nil }

type code struct{ text string }

func (c code) MarshalJSONTo(e *jsontext.Encoder) error { return e.WriteToken(jsontext.String(c.text)) }

func TestWarnsOnceOfEachLostField(t *testing.T) {
	t.Parallel()
	lost := quote{discount: "private"}
	for name, c := range map[string]struct {
		value    reflect.Value
		warnings int
	}{
		"plain":          {reflect.ValueOf(lost), 1},
		"nested":         {reflect.ValueOf(map[string][]quote{"a": {{Next: &lost}, lost}}), 1},
		"embedded":       {reflect.ValueOf(struct{ quote }{lost}), 1},
		"in interface":   {reflect.ValueOf([]any{nil, 1, lost}), 1},
		"zero":           {reflect.ValueOf(quote{}), 0},
		"tagged":         {reflect.ValueOf(quote{cache: "x"}), 0},
		"marshaler":      {reflect.ValueOf(money{"1"}), 0},
		"streaming":      {reflect.ValueOf(code{"1"}), 0},
		"time":           {reflect.ValueOf(time.Now()), 0},
		"another module": {reflect.ValueOf(bytes.NewBufferString("x")), 0},
		"nil":            {reflect.Value{}, 0},
	} {
		var (
			w   lostfield.Warner
			log strings.Builder
		)
		for range 2 {
			w.Check(slog.New(slog.NewTextHandler(&log, nil)), c.value)
		}
		text := log.String()
		if strings.Count(text, "\n") != c.warnings || strings.Count(text, "field=discount") != c.warnings || strings.Contains(text, "private") {
			t.Errorf("%s: the log is %q", name, text)
		}
	}
}
