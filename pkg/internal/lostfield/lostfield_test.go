package lostfield_test

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"math/big"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	"google.golang.org/protobuf/proto"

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

func TestCheckValueFindsEachSetFieldThatJSONDrops(t *testing.T) {
	t.Parallel()
	lost := quote{discount: "private"}
	for name, c := range map[string]struct {
		value any
		want  string
	}{
		"plain":          {lost, "field discount"},
		"nested":         {map[string][]quote{"a": {{Next: &lost}}}, "field discount"},
		"embedded":       {struct{ quote }{lost}, "field discount"},
		"in interface":   {[]any{nil, 1, lost}, "field discount"},
		"another module": {bytes.NewBufferString("private"), "field buf"},
		"oneof":          {&commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: "private"}}, "protojson"},
		// encoding/json calls a method of *big.Int only if it has the value's address.
		"marshaler without an address": {struct{ N big.Int }{*big.NewInt(7)}, "field abs"},
		"marshaler with an address":    {&struct{ N big.Int }{*big.NewInt(7)}, ""},
		"zero":                         {quote{}, ""},
		"tagged":                       {quote{cache: "x"}, ""},
		"marshaler":                    {money{"1"}, ""},
		"streaming":                    {code{"1"}, ""},
		"time":                         {time.Now(), ""},
		"bookkeeping":                  {proto.Clone(&commonpb.EntityRef{Type: "host"}), ""},
		"nil":                          {nil, ""},
	} {
		expect(t, name, lostfield.CheckValue(reflect.ValueOf(c.value)), c.want)
	}
}

func TestCheckTypeLeavesOutLocksAndMarkers(t *testing.T) {
	t.Parallel()
	type guarded struct {
		_     int
		none  struct{}   //nolint:unused // only its type is read
		mu    sync.Mutex //nolint:unused // only its type is read
		Price money
	}
	expect(t, "guarded", lostfield.CheckType(reflect.TypeFor[guarded]()), "")
	expect(t, "quote", lostfield.CheckType(reflect.TypeFor[map[string]*quote]()), "field discount")
}

func expect(t *testing.T, name string, err error, want string) {
	t.Helper()
	if got := fmt.Sprint(err); (err == nil) != (want == "") || !strings.Contains(got, want) || strings.Contains(got, "private") {
		t.Errorf("%s: got %v, want %q", name, err, want)
	}
}

type line struct {
	Cents int `json:"cents"`
}

type extra struct{ Coupon string }

type order struct {
	*extra

	ID     string          `json:"id"`
	DryRun bool            `json:"dry_run,omitzero"`
	Note   *string         `json:"note"`
	Meta   json.RawMessage `json:"meta"`
	Lines  []line          `json:"lines,omitempty"`
	ByCity map[string]line `json:"by_city,omitempty"`
	tip    int             //nolint:unused // only its type is read
}

func TestCheckMembersRefusesOnlyWhatWasMeantForAField(t *testing.T) {
	t.Parallel()
	for data, want := range map[string]string{
		`{}`:                                            "",
		`{"ID": "a", "added": 1, "_id": "b"}`:           "",
		`{"id": null, "added": 1}`:                      "",
		`{"id": "a", "meta": {"dryRun": 1}}`:            "",
		`{"id": "a", "lines": [{}], "new": 1}`:          "",
		`{"id": "a", "dryRun": true, "dry_run": true}`:  "",
		`{"id": "a", "dryRun": true, "dry_run": false}`: "dry_run: it is misspelled",
		`{"id": "a", "dry-run": true}`:                  `dry_run: it is misspelled as "dry-run"`,
		`{"number": "a"}`:                               `id: it is missing, beside the unknown member "number"`,
		`{"private@example.com": "a"}`:                  "beside an unknown member",
		`{"id": "a", "lines": [{"amount": 1}]}`:         "lines.*.cents: it is missing",
		`{"by_city": {"private": {"amount": 1}}}`:       "by_city.*.cents: it is missing",
		`{"id": "a", "tip": 5}`:                         "tip: JSON cannot set an unexported field",
	} {
		expect(t, data, lostfield.CheckMembers(reflect.TypeFor[*order](), []byte(data)), want)
	}
}

func TestCheckNullNeedsATypeThatCanSayNone(t *testing.T) {
	t.Parallel()
	for _, typ := range []reflect.Type{reflect.TypeFor[int](), reflect.TypeFor[string](), reflect.TypeFor[order](), reflect.TypeFor[time.Time]()} {
		expect(t, typ.String(), lostfield.CheckNull(typ, []byte(" null")), "a value is required")
		expect(t, typ.String(), lostfield.CheckNull(typ, []byte("0")), "")
	}
	for _, typ := range []reflect.Type{
		reflect.TypeFor[*int](), reflect.TypeFor[any](), reflect.TypeFor[[]int](), reflect.TypeFor[map[string]int](), reflect.TypeFor[json.RawMessage](),
		reflect.TypeFor[struct{}](), reflect.TypeFor[struct{ Limit *int }](),
	} {
		expect(t, typ.String(), lostfield.CheckNull(typ, nil), "")
	}
}
