package httptool_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

const pollStates = "[{pointer: /status, in: [done], means: succeeded}, {pointer: /status, in: [broken], means: rejected}," +
	" {pointer: /status, in: [running], means: in_progress}]"

// secretly returns a tool with a credential and the given poll section.
func secretly(t *testing.T, url, poll string) tools.Tool {
	t.Helper()
	return tool(t, yamlf(`
url: %s/jobs
headers: [{name: Authorization, value: "Bearer s3cret-token"}]
params: [{name: api_key, value: s3cret-param}]
remote_id: /id
poll: %s
`, url, poll))
}

func TestPollOutcomeDescribesJobNotPollURL(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, poll string
		status     int
		body       string
		want       tools.Kind
	}{
		{"done, by its status", "{}", 200, `{"id":"x"}`, tools.Succeeded},
		{"done, nothing to show", "{}", 204, ``, tools.Succeeded},
		{"at work", "{}", 202, `{}`, tools.InProgress},
		{"a redirect to the thing", "{}", 303, ``, tools.Unknown},
		{"a redirect to the thing, which is known", "{answers: [{status: [303], means: succeeded}]}", 303, ``, tools.Succeeded},
		{"gone", "{}", 404, `{}`, tools.Unknown},
		{"gone for good", "{}", 410, `{}`, tools.Unknown},
		{"throttled", "{}", 429, `{}`, tools.Unknown},
		{"credentials refused", "{}", 401, `{}`, tools.Unknown},
		{"server error", "{}", 500, `{}`, tools.Unknown},

		{"the state is done", "{answers: " + pollStates + "}", 200, `{"status":"done"}`, tools.Succeeded},
		{"the state is broken", "{answers: " + pollStates + "}", 200, `{"status":"broken"}`, tools.Rejected},
		{"the state is running", "{answers: " + pollStates + "}", 200, `{"status":"running"}`, tools.InProgress},
		{"a state that nobody knows", "{answers: " + pollStates + "}", 200, `{"status":"paused"}`, tools.Unknown},
		{"a page instead of a state", "{answers: " + pollStates + "}", 200, `<html>`, tools.Unknown},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r := serve(t, says(tc.status, tc.body, "Retry-After", "7"))
			req := request(`{}`)
			req.RemoteID = r.URL + "/status/1"
			o := ask(t, secretly(t, r.URL, tc.poll), req)
			mustBe(t, o, tc.want)
			if o.RetryAfter != 7*time.Second {
				t.Errorf("delay %s", o.RetryAfter)
			}
			if o.RemoteID != "" && tc.want != tools.Succeeded {
				t.Errorf("the address became %q", o.RemoteID)
			}
			if got := r.seen()[0]; got.Method != http.MethodGet || got.Target != "/status/1" || got.Body != "" ||
				got.Header.Get("Authorization") != "Bearer s3cret-token" || got.Header.Get("X-Operation-Id") != operation {
				t.Errorf("arrived %+v", got)
			}
		})
	}
}

func TestPollRetryAfterAcceptsSecondsAndDate(t *testing.T) {
	t.Parallel()
	sent := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, value := range []string{"90", sent.Add(90 * time.Second).Format(http.TimeFormat)} {
		r := serve(t, says(202, `{}`, "Operation-Location", "/status/1", "Retry-After", value, "Date", sent.Format(http.TimeFormat)))
		made := secretly(t, r.URL, "{}")
		o := call(t, made, request(`{}`))
		mustBe(t, o, tools.InProgress)
		req := request(`{}`)
		req.RemoteID = o.RemoteID
		asked := ask(t, made, req)
		mustBe(t, asked, tools.InProgress)
		if o.RetryAfter != 90*time.Second || asked.RetryAfter != 90*time.Second {
			t.Errorf("%s: delays %s and %s", value, o.RetryAfter, asked.RetryAfter)
		}
		step := tools.Converge(made.Capabilities, tools.Facts{Basis: tools.InProgress, Asked: asked.Kind, RetryAfter: asked.RetryAfter, RunLive: true})
		if step.Do != tools.ActionWait || step.Wait != 90*time.Second {
			t.Errorf("%s: then %s for %s", value, step.Do, step.Wait)
		}
	}
}

func TestInProgressResponseSetsPollURL(t *testing.T) {
	t.Parallel()
	other := serve(t, says(200, `{}`))
	otherHost := strings.TrimPrefix(other.URL, "http://")
	for _, tc := range []struct {
		name, poll       string
		headers          []string
		body, want, says string
	}{
		{"an address", "{}", []string{"Location", "$/status/1"}, `{}`, "$/status/1", ""},
		{"a path", "{}", []string{"Location", "status/1?a=b#c"}, `{}`, "$/status/1?a=b", ""},
		{"the better of two", "{}", []string{"Location", "/jobs/1", "Operation-Location", "/status/1"}, `{}`, "$/status/1", ""},
		{"a header of its own", "{location: [X-Status]}", []string{"Location", "/jobs/1", "X-Status", "/status/1"}, `{}`, "$/status/1", ""},
		{"an id beside the address", "{}", []string{"Location", "/status/1"}, `{"id":"j-1"}`, "$/status/1", ""},
		{"an id and no address", "{}", nil, `{"id":"j-1"}`, "j-1", ""},
		{"nothing", "{}", nil, `{}`, "", ""},
		{"another host", "{}", []string{"Location", other.URL + "/status/1"}, `{}`, "", "Location is not used: it names another host"},
		{"another host without a scheme", "{}", []string{"Location", "//" + otherHost + "/status/1"}, `{}`, "", "another host"},
		{"another host that is allowed", "{hosts: ['" + otherHost + "']}", []string{"Location", other.URL + "/status/1"}, `{}`, other.URL + "/status/1", ""},
		{"a host that begins like an allowed one", "{hosts: ['" + otherHost + "']}", []string{"Location", other.URL + "0/status/1"}, `{}`, "", "not used"},
		{"our own host at another port", "{}", []string{"Location", "http://127.0.0.1:1/status/1"}, `{}`, "", "another host"},
		{"our own host in another scheme", "{}", []string{"Location", "https://$HOST/status/1"}, `{}`, "", "another host"},
		{"a password", "{}", []string{"Location", "http://a:b@$HOST/status/1"}, `{}`, "", "holds a password"},
		{"no web address", "{}", []string{"Location", "file:///etc/passwd"}, `{}`, "", "not an HTTP URL"},
		{"nonsense", "{}", []string{"Location", "http://[::"}, `{}`, "", "not used"},
		{"too long", "{}", []string{"Location", "/" + strings.Repeat("x", 5000)}, `{}`, "", "longer than"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r := serve(t, func(w http.ResponseWriter, req *http.Request) {
				fill := strings.NewReplacer("$HOST", req.Host, "$", "http://"+req.Host)
				headers := make([]string, len(tc.headers))
				for i, h := range tc.headers {
					headers[i] = fill.Replace(h)
				}
				says(202, tc.body, headers...)(w, req)
			})
			o := call(t, secretly(t, r.URL, tc.poll), request(`{}`))
			mustBe(t, o, tools.InProgress)
			if want := strings.ReplaceAll(tc.want, "$", r.URL); o.RemoteID != want {
				t.Errorf("remote id %q, want %q", o.RemoteID, want)
			}
			if !strings.Contains(o.Detail, tc.says) {
				t.Errorf("detail %q", o.Detail)
			}
		})
	}
}

// The remote ID comes from the ledger. An older release, another configuration or a callback may
// have written it.
func TestStoredPollURLOfOtherHostIsRejected(t *testing.T) {
	t.Parallel()
	home := serve(t, says(202, `{}`))
	thief := serve(t, says(200, `{}`))
	made := secretly(t, home.URL, "{}")
	for _, id := range []string{
		thief.URL + "/status/1", strings.Replace(home.URL, "http://", "http://x@", 1) + "/1", "j-1", "/status/1", "", "::", "file:///etc/passwd",
	} {
		req := request(`{}`)
		req.RemoteID = id
		o := ask(t, made, req)
		mustBe(t, o, tools.Unknown)
		if !strings.HasPrefix(o.Detail, "not queried: ") {
			t.Errorf("%q: %s", id, o.Detail)
		}
	}
	if len(thief.seen())+len(home.seen()) > 0 {
		t.Errorf("arrived %v and %v", thief.seen(), home.seen())
	}
}

func TestAllowedPollHostGetsNoCredentials(t *testing.T) {
	t.Parallel()
	home := serve(t, says(500, `{}`))
	status := serve(t, says(200, `{"id":"j-1"}`))
	made := secretly(t, home.URL, fmt.Sprintf("{hosts: ['%s']}", strings.TrimPrefix(status.URL, "http://")))
	req := request(`{}`)
	req.RemoteID = status.URL + "/status/1?sig=a"
	o := ask(t, made, req)
	mustBe(t, o, tools.Succeeded)
	if o.RemoteID != "j-1" {
		t.Errorf("remote id %q", o.RemoteID)
	}
	got := status.seen()[0]
	if got.Target != "/status/1?sig=a" {
		t.Errorf("asked %s", got.Target)
	}
	if all := fmt.Sprint(got); strings.Contains(all, "s3cret") || strings.Contains(all, operation) {
		t.Errorf("the other host was told %v", got)
	}
}

// The auth and trace headers go only to the tool's own host.
func TestAllowedPollHostGetsNoAuthOrTraceHeader(t *testing.T) {
	t.Parallel()
	home := serve(t, says(200, `{}`))
	status := serve(t, says(200, `{}`))
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("s3cret-token"), 0o600); err != nil {
		t.Fatal(err)
	}
	made := tool(t, yamlf("url: %s/jobs\nauth: {bearer: {token_file: %s}}\npoll: {hosts: ['%s']}\n",
		home.URL, token, strings.TrimPrefix(status.URL, "http://")))
	for _, at := range []string{home.URL, status.URL} {
		req := request(`{}`)
		req.RemoteID = at + "/status/1"
		req.TraceParent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
		mustBe(t, ask(t, made, req), tools.Succeeded)
	}
	if h := home.seen()[0].Header; h.Get("Authorization") != "Bearer s3cret-token" || h.Get("Traceparent") == "" {
		t.Errorf("the tool was told %v", h)
	}
	if h := status.seen()[0].Header; h.Get("Authorization") != "" || h.Get("Traceparent") != "" {
		t.Errorf("the other host was told %v", h)
	}
}

func TestPollDoesNotFollowRedirect(t *testing.T) {
	t.Parallel()
	thief := serve(t, says(200, `{}`))
	home := serve(t, says(302, ``, "Location", thief.URL+"/"))
	req := request(`{}`)
	req.RemoteID = home.URL + "/status/1"
	mustBe(t, ask(t, secretly(t, home.URL, "{}"), req), tools.Unknown)
	if len(thief.seen()) > 0 {
		t.Errorf("arrived %v", thief.seen())
	}
}

func TestJobIsPolledByID(t *testing.T) {
	t.Parallel()
	r := serve(t, says(200, `{"status":"done","thing":"t-1"}`))
	made := tool(t, yamlf(`
url: %[1]s/jobs
remote_id: /id
poll: {url: "%[1]s/jobs/${remote_id}", answers: %[2]s, remote_id: /thing, result: /thing}
`, r.URL, pollStates))
	req := request(`{}`)
	mustBe(t, ask(t, made, req), tools.Unknown)
	req.RemoteID = "a/../b"
	o := ask(t, made, req)
	mustBe(t, o, tools.Succeeded)
	if o.RemoteID != "t-1" || string(o.Result) != `"t-1"` {
		t.Errorf("remote id %q, result %s", o.RemoteID, o.Result)
	}
	if got := r.seen(); len(got) != 1 || got[0].Target != "/jobs/a%2F..%2Fb" {
		t.Errorf("arrived %v", got)
	}
}

// The job's record expires after a day, but the resource remains.
func TestExpiredPollURLFallsBackToQuery(t *testing.T) {
	t.Parallel()
	r := serve(t, func(w http.ResponseWriter, req *http.Request) {
		if strings.HasPrefix(req.URL.Path, "/status") {
			says(404, `{}`)(w, req)
			return
		}
		says(200, `{"id":"t-1"}`)(w, req)
	})
	made := tool(t, yamlf("url: %[1]s/jobs\npoll: {}\nquery: {url: %[1]s/things}\nremote_id: /id\ncapabilities: {class: operation_query}", r.URL))
	req := request(`{}`)
	req.RemoteID = r.URL + "/status/1"
	o := ask(t, made, req)
	mustBe(t, o, tools.Succeeded)
	if o.RemoteID != "t-1" || len(r.seen()) != 2 {
		t.Errorf("remote id %q after %d questions", o.RemoteID, len(r.seen()))
	}
}

// The second attempt's job fails with "already exists" because the first attempt succeeded.
func TestRejectedJobOfResendDoesNotRejectOperation(t *testing.T) {
	t.Parallel()
	r := serve(t, func(w http.ResponseWriter, req *http.Request) {
		if strings.HasPrefix(req.URL.Path, "/status") {
			says(200, `{"status":"broken"}`)(w, req)
			return
		}
		says(200, `{"id":"t-1"}`)(w, req)
	})
	made := tool(t, yamlf(`
url: %[1]s/things/${key}
poll: {answers: %[2]s}
query: {url: "%[1]s/things/${key}"}
key: {format: short}
capabilities: {class: deterministic_id}
`, r.URL, pollStates))
	req := request(`{}`)
	req.RemoteID = r.URL + "/status/1"
	mustBe(t, ask(t, made, req), tools.Rejected)
	req.Attempt = 2
	mustBe(t, ask(t, made, req), tools.Succeeded)
}

func TestInvalidPollConfigIsRejected(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ name, config, says string }{
		{"an id that nobody names", "poll: {url: 'http://x/${remote_id}'}", "poll.url: needs the tool's remote_id"},
		{"a URL without the id", "remote_id: /id\npoll: {url: http://x/}", "poll.url: has no ${remote_id}"},
		{"both ways", "remote_id: /id\npoll: {url: 'http://x/${remote_id}', location: [Location]}", "poll: has both"},
		{"a host that is an address", "poll: {hosts: ['http://x/']}", "poll.hosts[0]:"},
		{"a host with a user", "poll: {hosts: ['a@x']}", "poll.hosts[0]:"},
		{"a certificate for all", "poll: {hosts: [y]}\ntls: {cert_file: a, key_file: b}", "poll.hosts: cannot be used with tls.cert_file"},
		{"a host from the request", "remote_id: /id\npoll: {url: 'http://${remote_id}/'}", "poll.url: has a placeholder in its host"},
		{"absence", "poll: {answers: [{status: [404], means: absent}]}", "poll.answers[0].means"},
		{"a header that is none", "poll: {location: ['a b']}", "poll.location[0]:"},
		{
			"the effect by the name of the work", "poll: {}\nquery: {url: 'http://x/${remote_id}'}\ncapabilities: {class: operation_query}",
			"query: cannot use ${remote_id}",
		},
		{"a class that needs a query", "poll: {}\ncapabilities: {class: operation_query}", `class: "operation_query" needs a query`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			_, err := describe(t, "url: http://x/y\n"+tc.config)
			if err == nil || !strings.Contains(err.Error(), tc.says) {
				t.Errorf("error %v, want %q", err, tc.says)
			}
		})
	}
	caps, err := describe(t, "url: http://x/y\npoll: {}")
	if err != nil || !caps.Polls || caps.Query {
		t.Errorf("%+v %v", caps, err)
	}
}
