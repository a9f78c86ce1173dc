package httptool_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

// ours returns the ID of the nth operation that the test servers have executed.
func ours(n int) string { return fmt.Sprintf("acme/%s/charge/%d", run, n) }

var since = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// listed returns all effects of a tool whose only optional method is List.
func listed(t *testing.T, config, url string) ([]tools.Effect, error) {
	t.Helper()
	made := tool(t, strings.ReplaceAll("url: URL/charges\nremote_id: /id\nheaders: [{name: X-Api, value: v2}, {name: X-Op, value: '${operation_id}'}]\n"+config, "URL", url))
	var got []tools.Effect
	err := made.Adapter.(tools.Lister).List(t.Context(), "pay", since, func(e tools.Effect) error {
		got = append(got, e)
		return nil
	})
	return got, err
}

func ids(list []tools.Effect) (out []string) {
	for _, e := range list {
		out = append(out, string(e.OperationID))
	}
	return out
}

// entry returns the nth list entry as JSON.
func entry(n int) string {
	return fmt.Sprintf(`{"id":"ch_%d","metadata":{"op":%q},"created":%d}`, n, ours(n), since.Unix()+int64(n))
}

func entries(from, to int) string {
	var list []string
	for n := from; n <= to; n++ {
		list = append(list, entry(n))
	}
	return "[" + strings.Join(list, ",") + "]"
}

// Each pagination style is tried on a server with five effects in pages of two.
func TestListFollowsEachPaginationStyle(t *testing.T) {
	t.Parallel()
	const read = "operation_id: /metadata/op, at: /created"
	page := func(from int) (string, bool) { return entries(from, min(from+1, 5)), from+2 <= 5 }
	for _, tc := range []struct {
		name, list string
		reply      func(r *http.Request, self string) (body string, header string)
	}{
		{"a token", "items: /data, next: {token: /next_page}, page: {param: page_token}", func(r *http.Request, _ string) (string, string) {
			from, _ := strconv.Atoi(r.URL.Query().Get("page_token"))
			data, more := page(from + 1)
			if !more {
				return `{"data":` + data + `,"next_page":null}`, ""
			}
			return fmt.Sprintf(`{"data":%s,"next_page":"%d"}`, data, from+2), ""
		}},
		{"the last entry, and whether there is more", "items: /data, next: {last: /id, more: /has_more}, page: {param: starting_after}", func(r *http.Request, _ string) (string, string) {
			from, _ := strconv.Atoi(strings.TrimPrefix(r.URL.Query().Get("starting_after"), "ch_"))
			data, more := page(from + 1)
			return fmt.Sprintf(`{"data":%s,"has_more":%t}`, data, more), ""
		}},
		{"the last entry alone", "items: '', next: {last: /id}, page: {header: X-After}", func(r *http.Request, _ string) (string, string) {
			from, _ := strconv.Atoi(strings.TrimPrefix(r.Header.Get("X-After"), "ch_"))
			data, _ := page(from + 1)
			return data, ""
		}},
		{"numbers of pages", "items: '', next: {count: pages}, page: {param: p}", func(r *http.Request, _ string) (string, string) {
			n, _ := strconv.Atoi(r.URL.Query().Get("p"))
			data, _ := page(2*n - 1)
			return data, ""
		}},
		{"an offset in a body", "method: POST, body: '{\"tool\": \"${tool}\"}', items: '', next: {count: items}, page: {pointer: /page/offset}", nil},
		{"an address", "items: /data, next: {token: /links/next}", func(r *http.Request, _ string) (string, string) {
			from, _ := strconv.Atoi(r.URL.Query().Get("cursor"))
			data, more := page(from + 1)
			if !more {
				return `{"data":` + data + `,"links":{}}`, ""
			}
			return fmt.Sprintf(`{"data":%s,"links":{"next":"/all?cursor=%d"}}`, data, from+2), ""
		}},
		{"a header", "items: '', link: true", func(r *http.Request, self string) (string, string) {
			from, _ := strconv.Atoi(r.URL.Query().Get("cursor"))
			data, more := page(from + 1)
			if !more {
				return data, fmt.Sprintf(`<%s/all?cursor=0>; rel="first prev"; title="a, b; rel=next"`, self)
			}
			return data, fmt.Sprintf(`<%s/all?cursor=0>; rel="first", <%s/all?cursor=%d>; title="x"; rel="next last"`, self, self, from+2)
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			var self string
			r := serve(t, func(w http.ResponseWriter, req *http.Request) {
				if tc.reply == nil {
					says(200, "[]")(w, req)
					return
				}
				body, link := tc.reply(req, self)
				if link != "" {
					w.Header().Set("Link", link)
				}
				says(200, body)(w, req)
			})
			self = r.URL
			got, err := listed(t, "list: {url: URL/all, "+read+", "+tc.list+"}", r.URL)
			if err != nil {
				t.Fatal(err)
			}
			if tc.reply == nil {
				if seen := r.seen(); len(seen) != 1 || seen[0].Body != `{"page":{"offset":0},"tool":"pay"}` {
					t.Errorf("the remote was asked %+v", seen)
				}
				return
			}
			if want := []string{ours(1), ours(2), ours(3), ours(4), ours(5)}; !slices.Equal(ids(got), want) {
				t.Errorf("listed %v", ids(got))
			}
			if e := got[len(got)-1]; e.RemoteID != "ch_5" || !e.At.Equal(since.Add(5*time.Second)) {
				t.Errorf("the last is %+v", e)
			}
			for _, a := range r.seen() {
				if a.Method != http.MethodGet || a.Body != "" || a.Header.Get("X-Api") != "v2" || a.Header.Get("X-Op") != "" {
					t.Errorf("the remote was asked %+v", a)
				}
			}
		})
	}
}

func TestListSendsTimeRangeAndSkipsForeignEntries(t *testing.T) {
	t.Parallel()
	r := serve(t, says(200, `{"issues":[
		{"number":7,"body":"It broke.\n<!-- leasehold operation `+ours(1)+` -->","at":"2026-01-02T03:04:06Z"},
		{"number":8,"body":"by hand"}, {"number":9,"body":null}, {"number":10}, 11,
		{"number":12,"body":"<!-- leasehold operation not-an-operation -->"}]}`))
	got, err := listed(t, `list: {url: 'URL/all?from=${since}', params: [{name: to, value: '${until_unix}'}], items: /issues,
		operation_id: /body, pattern: '<!-- leasehold operation (\S+) -->', remote_id: /number, at: /at, whole: true}`, r.URL)
	if err != nil || len(got) != 1 {
		t.Fatalf("%+v, %v", got, err)
	}
	want := tools.Effect{OperationID: operation, RemoteID: "7", At: since.Add(time.Second)}
	want.Result = `{"number":7,"body":"It broke.\n<!-- leasehold operation ` + ours(1) + ` -->","at":"2026-01-02T03:04:06Z"}`
	if got[0] != want {
		t.Errorf("listed %+v", got[0])
	}
	target := r.seen()[0].Target
	from, to, _ := strings.Cut(target, "&to=")
	if until, err := strconv.ParseInt(to, 10, 64); from != "/all?from=2026-01-02T03%3A04%3A05Z" || err != nil || until <= time.Now().Unix() {
		t.Errorf("asked %s", target)
	}
}

// An effect that is missing from a list looks as if it had not happened, and an operator might
// resend it.
func TestListRejectsIncompleteResponse(t *testing.T) {
	t.Parallel()
	const whole = "items: /data, whole: true"
	const byToken = "items: /data, next: {token: /next}, page: {param: p}"
	const byAddress = "items: /data, next: {token: /next}"
	one := `{"data":` + entries(1, 1) + `}`
	for _, tc := range []struct{ name, list, body, says string }{
		{"no entries where they should be", whole, `{"items":[]}`, "nothing at list.items"},
		{"null in their place", whole, `{"data":null}`, "not an array"},
		{"no JSON", whole, `{"data":[`, "not readable as JSON"},
		{"a pointer that is wrong by a letter", "items: /data, whole: true, operation_id: /metadata/pp", one, "none of 1 entries has anything"},
		{"a date that is none", "items: /data, whole: true, at: /id", one, "entry 1: the value at list.at"},
		{"the same page again", byToken, `{"data":[],"next":"a"}`, "read already"},
		{"a next page that is no name", byToken, `{"data":[],"next":{}}`, "not a string or number"},
		{"another host", byAddress, `{"data":[],"next":"http://127.0.0.1:1/all"}`, "at another host"},
		{"another scheme", byAddress, `{"data":[],"next":"https:///all"}`, "at another host"},
		{"silence about more", "items: /data, next: {last: /id, more: /more}, page: {param: p}", one, "does not say true or false"},
		{"more after nothing", "items: /data, next: {last: /id, more: /more}, page: {param: p}", `{"data":[],"more":true}`, "empty page says that there is more"},
		{"a last entry without a name", "items: /data, next: {last: /nobody}, page: {param: p}", one, "has nothing at list.next.last"},
		{"before what is kept", "items: /data, whole: true, kept: 1h", one, "list.kept is 1h"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r := serve(t, says(200, tc.body))
			list := tc.list
			if !strings.Contains(list, "operation_id") {
				list += ", operation_id: /metadata/op"
			}
			_, err := listed(t, "list: {url: URL/all, "+list+"}", r.URL)
			if err == nil || !strings.Contains(err.Error(), tc.says) || strings.Contains(err.Error(), "\n") {
				t.Errorf("error %v, want %q", err, tc.says)
			}
			if n := len(r.seen()); n > 2 {
				t.Errorf("asked %d times", n)
			}
		})
	}
	for _, code := range []int{202, 204, 301, 401, 404, 429, 500} {
		r := serve(t, says(code, one, "Location", "/elsewhere"))
		if _, err := listed(t, "list: {url: URL/all, items: /data, whole: true, operation_id: /metadata/op}", r.URL); err == nil || len(r.seen()) != 1 {
			t.Errorf("HTTP %d: %v after %d requests", code, err, len(r.seen()))
		}
	}
	r := serve(t, says(200, one+strings.Repeat(" ", 200)))
	if _, err := listed(t, "max_answer: 100\nlist: {url: URL/all, items: /data, whole: true, operation_id: /metadata/op}", r.URL); err == nil ||
		!strings.Contains(err.Error(), "max_answer") {
		t.Errorf("a page that is too long: %v", err)
	}
}

func TestListRedactsSecretsAndStopsOnCallbackError(t *testing.T) {
	t.Setenv("LIST_TOKEN", "sesame-open-please")
	r := serve(t, func(w http.ResponseWriter, req *http.Request) {
		says(200, `{"data":[{"id":"`+req.Header.Get("X-Token")+`","metadata":{"op":"`+ours(1)+`"}},`+entry(2)+`]}`)(w, req)
	})
	made := tool(t, strings.ReplaceAll("url: URL/charges\nremote_id: /id\nlist: {url: URL/all, headers: [{name: X-Token, value_env: LIST_TOKEN}], "+
		"items: /data, operation_id: /metadata/op, whole: true}", "URL", r.URL))
	enough, calls := errors.New("enough"), 0
	err := made.Adapter.(tools.Lister).List(t.Context(), "pay", since, func(e tools.Effect) error {
		calls++
		if strings.Contains(e.RemoteID, "sesame") {
			t.Errorf("the secret is in %+v", e)
		}
		return enough
	})
	if !errors.Is(err, enough) || calls != 1 {
		t.Errorf("%v after %d calls", err, calls)
	}
	if r.seen()[0].Header.Get("X-Token") != "sesame-open-please" {
		t.Error("the list's own header was not sent")
	}
}

// Having a method declares the capability, so an adapter must have no extra methods.
func TestAdapterHasOnlyConfiguredMethods(t *testing.T) {
	t.Parallel()
	for query, ask := range map[string]bool{"": false, "query: {url: http://127.0.0.1:1/}\n": true} {
		for cancel, gives := range map[string]bool{"": false, "cancel: {url: http://127.0.0.1:1/, answers: [{status: [200], means: rejected}]}\n": true} {
			for list, lists := range map[string]bool{"": false, "list: {url: http://127.0.0.1:1/, operation_id: /id, whole: true}\n": true} {
				promise := "capabilities: {class: idempotency_key}\n"
				if gives {
					promise = "capabilities: {class: idempotency_key, on_cancel: cancel}\n"
				}
				a := tool(t, "url: http://127.0.0.1:1/\n"+query+cancel+list+promise).Adapter
				_, asks := a.(tools.Querier)
				_, cancels := a.(tools.Canceller)
				_, can := a.(tools.Lister)
				if asks != ask || cancels != gives || can != lists {
					t.Errorf("%q: asks %t, cancels %t, lists %t", query+cancel+list, asks, cancels, can)
				}
				if _, bounded := a.(tools.Bounded); !bounded {
					t.Errorf("%q has no bound", query+cancel+list)
				}
			}
		}
	}
}

func TestListConfigErrorsNameTheKey(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ name, list, want string }{
		{"no url", "operation_id: /id, whole: true", "list.url: is missing"},
		{"a method with an effect", "url: http://h/, method: DELETE, operation_id: /id, whole: true", "list.method:"},
		{"no operation", "url: http://h/, whole: true", "list.operation_id: is missing"},
		{"an end that nobody knows", "url: http://h/, operation_id: /id", "list.next: is missing"},
		{"two ways on", "url: http://h/, operation_id: /id, whole: true, link: true", "list.next: has more than one source"},
		{"a way on without a place", "url: http://h/, operation_id: /id, next: {count: pages}", "list.page: is missing"},
		{"a place without a way on", "url: http://h/, operation_id: /id, whole: true, page: {param: p}", "list.page: requires list.next"},
		{"a place in no body", "url: http://h/, operation_id: /id, next: {count: pages}, page: {field: p}", "list.page: field and pointer"},
		{"a count of something else", "url: http://h/, operation_id: /id, next: {count: bytes}, page: {param: p}", "list.next.count:"},
		{"more of nothing", "url: http://h/, operation_id: /id, next: {token: /t, more: /m}", "list.next.more: belongs to last"},
		{"a broken pointer", "url: http://h/, operation_id: id, whole: true", "list.operation_id:"},
		{"a pattern without a group", "url: http://h/, operation_id: /id, pattern: x, whole: true", "list.pattern: must have one group"},
		{"a broken pattern", "url: http://h/, operation_id: /id, pattern: '(', whole: true", "list.pattern:"},
		{"a time before now", "url: http://h/, operation_id: /id, kept: -1s, whole: true", "list.kept:"},
		{"an operation's placeholder", "url: 'http://h/${operation_id}', operation_id: /id, whole: true", "list.url: placeholder"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			_, err := httptool.Factory().Describe(decode(t, "url: http://127.0.0.1/x\nlist: {"+tc.list+"}"))
			if err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("error %v, want %q", err, tc.want)
			}
		})
	}
}

func TestListGivesOnlyASucceededEntryAResult(t *testing.T) {
	t.Parallel()
	paid := `{"op":"` + ours(1) + `","state":"paid","order":9007199254740993}`
	r := serve(t, says(200, `[`+paid+`,{"op":"`+ours(2)+`","state":"declined","order":2}]`))
	got, err := listed(t, `answers: [{status: [200], pointer: /state, in: [declined], means: rejected}]
list: {url: URL, operation_id: /op, intent: /order, at: /at, whole: true}`, r.URL)
	if err != nil || len(got) != 2 || got[0].Result != paid || got[0].Intent != "9007199254740993" || got[1].Result+got[1].Intent != "" {
		t.Errorf("%+v, %v", got, err)
	}
}
