//go:build ci

package remote_test

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/chaos/remote"
	"github.com/leasehold/leasehold/test/lab"
)

type client struct {
	t *testing.T
	s *remote.Service
}

func start(t *testing.T) client {
	t.Helper()
	c := client{t: t}
	var err error
	if c.s, err = remote.Start(filepath.Join(t.TempDir(), "ledger.jsonl")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.s.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// do returns the response status, or 0 if no complete response arrives within RequestTimeout.
func (c client) do(method string, e remote.Endpoint, id, body string) int {
	c.t.Helper()
	req, err := http.NewRequestWithContext(c.t.Context(), method, c.s.URL+"/"+string(e), strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	req.Header.Set("X-Operation-Id", id)
	httpClient := &http.Client{Timeout: remote.RequestTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := httpClient.Do(req)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(new(any)); err != nil && resp.StatusCode == http.StatusOK {
		return 0
	}
	return resp.StatusCode
}

func (c client) post(e remote.Endpoint, id string) int {
	return c.do(http.MethodPost, e, id, `{"a":1}`)
}
func (c client) get(e remote.Endpoint, id string) int { return c.do(http.MethodGet, e, id, "") }

func TestEndpointsDeduplicateAccordingToTheirClass(t *testing.T) {
	t.Parallel()
	for e, want := range map[remote.Endpoint]struct{ second, effects int }{
		remote.Keyed:     {http.StatusOK, 1},
		remote.Named:     {http.StatusConflict, 1},
		remote.Queryable: {http.StatusOK, 2},
		remote.Plain:     {http.StatusOK, 2},
	} {
		t.Run(string(e), func(t *testing.T) {
			t.Parallel()
			c := start(t)
			if first := c.post(e, "op"); first != http.StatusOK {
				t.Errorf("first: %d", first)
			}
			if second := c.post(e, "op"); second != want.second {
				t.Errorf("second: %d, want %d", second, want.second)
			}
			if r := c.s.Records()["op"]; r.Effects != want.effects || r.Arrivals != 2 {
				t.Errorf("%+v", r)
			}
		})
	}
}

func TestFaultsGiveExpectedResponseAndEffects(t *testing.T) {
	t.Parallel()
	for fault, want := range map[remote.Fault]struct{ status, effects int }{
		remote.DropAnswer:   {0, 1},
		remote.HoldAnswer:   {0, 1},
		remote.CutAnswer:    {0, 1},
		remote.LateEffect:   {0, 1},
		remote.StoredError:  {http.StatusInternalServerError, 1},
		remote.GatewayError: {http.StatusServiceUnavailable, 1},
		remote.Busy:         {http.StatusConflict, 1},
		remote.HiddenEffect: {0, 1},
		remote.CloseEarly:   {0, 0},
		remote.Throttle:     {http.StatusTooManyRequests, 0},
		remote.Refuse:       {http.StatusPaymentRequired, 0},
	} {
		t.Run(string(fault), func(t *testing.T) {
			t.Parallel()
			c := start(t)
			c.s.Arm(remote.Keyed, fault)
			if got := c.post(remote.Keyed, "op"); got != want.status {
				t.Errorf("answer %d, want %d", got, want.status)
			}
			lab.Until(t, "the request has come to its end", func() bool { _, settled := c.s.Settled("op"); return settled })
			if r := c.s.Records()["op"]; r.Effects != want.effects || r.Arrivals+r.Refusals != 1 {
				t.Errorf("%+v", r)
			}
			if c.s.Struck()[fault] != 1 {
				t.Errorf("struck: %v", c.s.Struck())
			}
			if want.effects > 0 {
				lab.Until(t, "a query finds it", func() bool { return c.get(remote.Keyed, "op") == http.StatusOK })
			} else if got := c.get(remote.Keyed, "op"); got != http.StatusNotFound {
				t.Errorf("a query says %d", got)
			}
		})
	}
}

func TestChangedRequestWithSameIDIsFlagged(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.post(remote.Keyed, "op")
	c.do(http.MethodPost, remote.Keyed, "op", `{"a":2}`)
	if !c.s.Records()["op"].Altered {
		t.Error("not seen")
	}
}
