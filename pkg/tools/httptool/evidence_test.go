package httptool_test

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

func compress[W io.WriteCloser](open func(io.Writer) W, text string) string {
	var b bytes.Buffer
	w := open(&b)
	io.WriteString(w, text)
	w.Close()
	return b.String()
}

func TestRuleDecodesBodyOrGivesUnknown(t *testing.T) {
	t.Parallel()
	const declined = `{"state":"declined"}`
	const encoding, media = "Content-Encoding", "Content-Type"
	long := strings.Repeat(" ", 5000) + declined
	wide := strings.Join(strings.Split(declined, ""), "\x00") + "\x00"
	for _, tc := range []struct {
		name, body        string
		header            []string
		pointer, contains tools.Kind
	}{
		{"gzip", compress(gzip.NewWriter, long[3000:]), []string{encoding, "gzip"}, tools.Rejected, tools.Rejected},
		{"deflate", compress(zlib.NewWriter, declined), []string{encoding, "deflate"}, tools.Rejected, tools.Rejected},
		{"BOM", "\uFEFF" + declined, nil, tools.Rejected, tools.Rejected},
		{"UTF-16 BOM", "\xff\xfe" + wide, nil, tools.Rejected, tools.Rejected},
		{"UTF-16", wide, []string{media, "application/json; charset=utf-16le"}, tools.Rejected, tools.Rejected},
		{"Latin-1", "{\"state\":\"refus\xe9\"}", []string{media, "text/plain; charset=ISO-8859-1"}, tools.Rejected, tools.Rejected},
		{"UTF-8 labelled Latin-1", `{"state":"refusé"}`, []string{media, "text/plain; charset=ISO-8859-1"}, tools.Rejected, tools.Rejected},
		{"unsupported charset", "\x84\x85", []string{media, "text/plain; charset=cp037"}, tools.Unknown, tools.Unknown},
		{"unsupported encoding", "xx", []string{encoding, "br"}, tools.Unknown, tools.Unknown},
		{"corrupt gzip", "xx", []string{encoding, "gzip"}, tools.Unknown, tools.Unknown},
		{"oversized", long, nil, tools.Unknown, tools.Unknown},
		{"oversized once decoded", compress(gzip.NewWriter, long), []string{encoding, "gzip"}, tools.Unknown, tools.Unknown},
		{"too deep", `{"state":"declined","x":` + strings.Repeat("[", 600) + strings.Repeat("]", 600) + `}`, nil, tools.Unknown, tools.Rejected},
		{"duplicate key", `{"state":"declined","state":"declined"}`, nil, tools.Unknown, tools.Rejected},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r := serve(t, says(200, tc.body, tc.header...))
			for condition, want := range map[string]tools.Kind{"pointer: /state, in": tc.pointer, "contains": tc.contains} {
				rules := "answers: [{" + condition + ": [declined, refusé], means: rejected}, {status: [200], means: succeeded}]"
				made := tool(t, yamlf("url: %[1]s\nmax_answer: 4096\n%[2]s\nquery: {url: '%[1]s', %[2]s}\ncapabilities: {class: operation_query}", r.URL, rules))
				mustBe(t, call(t, made, request(`{}`)), want)
				mustBe(t, ask(t, made, request(`{}`)), want)
			}
		})
	}
}

func TestNonJSONErrorPageGivesNoFinalVerdictUnderPointerRule(t *testing.T) {
	t.Parallel()
	for status, want := range map[int]tools.Kind{400: tools.Unknown, 429: tools.NotExecuted, 202: tools.InProgress} {
		r := serve(t, says(status, "<html>"))
		mustBe(t, call(t, tool(t, "url: "+r.URL+"\nanswers: [{pointer: /code, in: [exists], means: succeeded}]"), request(`{}`)), want)
	}
}

func TestSecretInCompressedBodyIsRedacted(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("s3cr3t-s3cr3t"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := serve(t, says(200, compress(gzip.NewWriter, `{"echo":"s3cr3t-s3cr3t"}`), "Content-Encoding", "gzip"))
	o := call(t, tool(t, "url: "+r.URL+"\nauth: {bearer: {token_file: "+file+"}}"), request(`{}`))
	if string(o.Result) != `{"echo":"***"}` || strings.Contains(string(o.Answer), "s3cr3t") {
		t.Errorf("result %s, evidence %s", o.Result, o.Answer)
	}
}

func TestAbsenceNeedsPresentCompleteList(t *testing.T) {
	t.Parallel()
	const ours = `{"ref":"` + operation + `"}`
	for _, tc := range []struct {
		name, config, body string
		want               tools.Kind
	}{
		{"empty list", "", `{"data":[],"has_more":false,"next":null,"total":0,"errors":[]}`, tools.Absent},
		{"error object", "", `{"ok":false}`, tools.Unknown},
		{"error beside the list", "", `{"ok":false,"data":[]}`, tools.Unknown},
		{"null with errors", "", `{"data":null,"errors":[{}]}`, tools.Unknown},
		{"has_more", "", `{"data":[],"has_more":true}`, tools.Unknown},
		{"nested cursor", "", `{"data":[],"meta":{"nextCursor":"a"}}`, tools.Unknown},
		{"larger total", "", `{"data":[],"total_count":3}`, tools.Unknown},
		{"duplicate list", "", `{"data":[],"data":[` + ours + `]}`, tools.Unknown},
		{"found on a partial page", "", `{"data":[` + ours + `],"has_more":true}`, tools.Succeeded},
		{"custom pagination", "more: /rest", `{"data":[],"rest":1}`, tools.Unknown},
		{"custom pagination ends", "more: /rest", `{"data":[],"cursor":"a"}`, tools.Absent},
		{"omitted list", "missing_is_absent: true", `{}`, tools.Absent},
		{"omitted list with an error", "missing_is_absent: true", `{"ok":false}`, tools.Unknown},
		{"envelope rule", "answers: [{pointer: /stale, means: unknown}]", `{"data":[],"stale":1}`, tools.Unknown},
		{"envelope rule comes first", "answers: [{pointer: /stale, means: unknown}]", `{"data":[` + ours + `],"stale":1}`, tools.Unknown},
		{"envelope cannot confirm", "answers: [{pointer: /status, in: [ok], means: succeeded}]", `{"data":[],"status":"ok"}`, tools.Absent},
		{"envelope cannot reject", "answers: [{pointer: /status, in: [failed], means: rejected}]", `{"data":[],"status":"failed"}`, tools.Unknown},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r := serve(t, says(200, tc.body))
			for _, search := range []string{"found: /data/0", "found: /data", "found: /data, owner: [{pointer: /ref}]"} {
				made := tool(t, yamlf("url: %[1]s\ncapabilities: {class: operation_query}\nquery: {url: '%[1]s', %s, %s}", r.URL, search, tc.config))
				mustBe(t, ask(t, made, request(`{}`)), tc.want)
			}
		})
	}
}

func TestOwnerSearchIsUnknownForPartialOrUnreadableList(t *testing.T) {
	t.Parallel()
	for body, link := range map[string]string{
		`{"data":[{"ref":"other"}],"has_more":true}`:       "",
		`{"data":[{"ref":"other"}]}`:                       `</2>; rel="last next"`,
		`{"data":[{"ref":"x","ref":"` + operation + `"}]}`: "",
	} {
		r := serve(t, says(200, body, "Link", link))
		made := tool(t, yamlf("url: %[1]s\ncapabilities: {class: operation_query}\nquery: {url: '%[1]s', found: /data, owner: [{pointer: /ref}]}", r.URL))
		mustBe(t, ask(t, made, request(`{}`)), tools.Unknown)
	}
}

func TestResultIsKeptUpTo4MiBAndFlaggedBeyond(t *testing.T) {
	t.Parallel()
	body := `"` + strings.Repeat("x", 4<<20-2) + `"`
	if o := call(t, tool(t, "url: "+serve(t, says(200, body)).URL), request(`{}`)); string(o.Result) != body {
		t.Errorf("result %.50s", o.Result)
	}
	o := call(t, tool(t, "result: /x\nurl: "+serve(t, says(200, body+" ")).URL), request(`{}`))
	mustBe(t, o, tools.Succeeded)
	if string(o.Result) != `{"limit":4194304,"oversized":true}` || !strings.Contains(o.Detail, "max_answer") || !bytes.Contains(o.Answer, []byte(`"oversized":true`)) {
		t.Errorf("result %.50s, detail %s", o.Result, o.Detail)
	}
}

func TestConfiguredHeadersReplaceDefaults(t *testing.T) {
	t.Parallel()
	r := serve(t, says(200, `{}`))
	made := tool(t, yamlf(`
url: %[1]s
headers: [{name: user-agent, value: shop}, {name: Accept, value: text/xml}]
query: {url: '%[1]s', headers: [{name: accept, value: text/csv}]}
capabilities: {class: operation_query}`, r.URL))
	call(t, made, request(`{}`))
	ask(t, made, request(`{}`))
	for i, accept := range []string{"text/xml", "text/csv"} {
		if h := r.seen()[i].Header; !slices.Equal(slices.Concat(h["User-Agent"], h["Accept"]), []string{"shop", accept}) {
			t.Errorf("request %d: %v", i, h)
		}
	}
}

func TestWholeListMustBeCompleteAndReadable(t *testing.T) {
	t.Parallel()
	for _, body := range []string{`{"data":[],"has_more":true}`, `{"data":[{"ref":"a"},{"ref":"b","ref":"c"}]}`} {
		made := tool(t, yamlf("url: %[1]s\nlist: {url: '%[1]s', items: /data, operation_id: /ref, whole: true}", serve(t, says(200, body)).URL))
		if made.Adapter.(tools.Lister).List(t.Context(), made.Name, time.Now(), func(tools.Effect) error { return nil }) == nil {
			t.Errorf("accepted %s", body)
		}
	}
}
