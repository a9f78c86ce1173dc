package mcptool_test

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
)

func requestOf(tenant string) tools.Request {
	req := request()
	req.OperationID = protocol.OperationID(tenant + "/" + req.RunID.String() + "/step/1")
	return req
}

// answerWithSession makes the session's id the remote id of the call.
func answerWithSession(_ int, m message, w http.ResponseWriter, r *http.Request) {
	answerJSON(w, result(m.ID, `{"id":"`+r.Header.Get("Mcp-Session-Id")+`"}`))
}

func sessionTool(t *testing.T, s *server, more string) tools.Adapter {
	t.Helper()
	cfg := decode(t, "server: {url: '"+s.URL+"'"+more+"}\nremote_id: /id\ncapabilities: {class: operation_query}\nquery: {tool: find}")
	a, _, err := mcptool.Factory().New("effect", cfg, tools.Deps{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.(io.Closer).Close() })
	return a
}

func expectSessions(t *testing.T, send func(context.Context, tools.Request) tools.Outcome, tenants, want string) {
	t.Helper()
	var got []string
	for tenant := range strings.FieldsSeq(tenants) {
		got = append(got, send(within(t), requestOf(tenant)).RemoteID)
	}
	if strings.Join(got, " ") != want {
		t.Errorf("tenants %s got the sessions %q, want %s", tenants, got, want)
	}
}

func TestEachTenantHasItsOwnHTTPSession(t *testing.T) {
	t.Parallel()
	a := sessionTool(t, serve(t, answerWithSession), "")
	expectSessions(t, a.Call, "a b a", "s1 s2 s1")
	expectSessions(t, a.(tools.Querier).Query, "a b a", "s1 s2 s1")
}

func TestLeastRecentlyUsedSessionIsEvicted(t *testing.T) {
	t.Parallel()
	s := serve(t, answerWithSession)
	a := sessionTool(t, s, ", max_sessions: 2")
	expectSessions(t, a.Call, "default a b a c a b default", "s1 s2 s3 s2 s4 s2 s5 s1")
	a.(io.Closer).Close()
	expect(t, a.Call(within(t), requestOf("d")), tools.NotSent)
	s.mu.Lock()
	defer s.mu.Unlock()
	slices.Sort(s.ended)
	if got := strings.Join(s.ended, " "); got != "s1 s2 s3 s4 s5" {
		t.Errorf("the ended sessions are %s", got)
	}
}

func TestSessionIsNotEvictedWhileItsCallMayRun(t *testing.T) {
	t.Parallel()
	ctx, abandon := context.WithCancel(within(t))
	defer abandon()
	arrived := make(chan struct{})
	a := sessionTool(t, serve(t, func(n int, m message, w http.ResponseWriter, r *http.Request) {
		if n == 1 {
			close(arrived)
			<-r.Context().Done()
			return
		}
		answerWithSession(n, m, w, r)
	}), ", max_sessions: 1")
	outcome := make(chan tools.Outcome, 1)
	go func() { outcome <- a.Call(ctx, requestOf("a")) }()
	select {
	case <-arrived:
	case <-ctx.Done():
		t.Fatal("the call did not arrive")
	}
	expectSessions(t, a.Call, "b a", "s2 s1")
	abandon()
	expect(t, <-outcome, tools.Unknown) // a call returns when its context ends
	expectSessions(t, a.Call, "c a", "s3 s1")
}

func TestTenantsShareAProcessOnlyIfThatIsConfigured(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]int{"": 2, "process_per_tenant: false, ": 1, "process_per_tenant: true, ": 2} {
		section, calls := stdio(t, "good", "")
		a, _, err := mcptool.Factory().New("effect", decode(t, strings.Replace(section, "{", "{"+setting, 1)), tools.Deps{})
		if err != nil {
			t.Fatal(err)
		}
		for _, tenant := range []string{"a", "a", "b"} {
			o := a.Call(within(t), requestOf(tenant))
			if o.Kind != tools.Succeeded {
				t.Errorf("%q, tenant %s: %s %s", setting, tenant, o.Kind, o.Answer)
			}
		}
		a.(io.Closer).Close()
		if got := count(t, calls+".starts"); got != want {
			t.Errorf("%q: %d processes, want %d", setting, got, want)
		}
	}
}

func TestInvalidSessionSettingsAreRefused(t *testing.T) {
	t.Parallel()
	for key, value := range map[string]string{"process_per_tenant": "true", "max_sessions": "-1"} {
		_, err := mcptool.Factory().Describe(decode(t, "server: {url: 'https://mcp.example', "+key+": "+value+"}"))
		if err == nil || !strings.Contains(err.Error(), "server."+key) {
			t.Errorf("%s: %v", key, err)
		}
	}
}
