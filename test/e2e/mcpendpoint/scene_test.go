//go:build release

package mcpendpoint_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/test/lab"
)

// client is a client of testdata/client.mjs or testdata/client.py.
type client struct {
	name, protocol string
	// refusal is what it reports for the status 401, if that is not the number.
	refusal string
	// endsRun is set if a broken connection ends its run instead of being shown to the model.
	endsRun bool
	// address is where its process takes requests.
	address string
}

// scene is one scenario with one client.
type scene struct {
	*site

	t      *testing.T
	client client
	// refund has a charge that no other scene uses.
	refund call
	// url, token and retries configure the client.
	url, token string
	retries    int
}

func (s *site) newScene(t *testing.T, c client) *scene {
	return &scene{site: s, t: t, client: c, refund: call{"payments_refund", arguments{Charge: t.Name(), Amount: 900}}, token: s.tokens[c.name]}
}

// connect points the client at a new gateway.
func (s *scene) connect(handle fault) *gateway {
	g := startGateway(s.t, s.replicas, handle)
	s.url = g.url
	return g
}

// try makes the calls in one conversation. The failure is an error that has ended it.
func (s *scene) try(calls ...call) (replies []reply, failure string) {
	s.t.Helper()
	request := struct {
		URL     string `json:"url"`
		Token   string `json:"token"`
		Retries int    `json:"retries"`
		Calls   []call `json:"calls"`
	}{s.url, s.token, s.retries, calls}
	var response struct {
		Shown []string
		Error string
	}
	check(s.t, json.Unmarshal(fetch(s.t, http.MethodPost, s.client.address, "", encode(request)), &response))
	for _, shown := range response.Shown {
		s.t.Log("shown:", shown)
		replies = append(replies, parseReply(shown))
	}
	return replies, response.Error
}

func (s *scene) converse(calls ...call) []reply {
	s.t.Helper()
	replies, failure := s.try(calls...)
	if len(replies) != len(calls) {
		s.t.Fatalf("%d replies to %d calls: %s", len(replies), len(calls), failure)
	}
	return replies
}

// settle repeats the call c for as long as its reply r is transient.
func (s *scene) settle(c call, r reply) reply {
	s.t.Helper()
	lab.Until(s.t, "the reply is not transient", func() bool {
		if r.isTransient() {
			r = s.converse(c)[0]
		}
		return !r.isTransient()
	})
	return r
}

func (s *scene) call(c call) reply {
	s.t.Helper()
	return s.settle(c, s.converse(c)[0])
}

// callAfterDroppedReply makes a call twice, and loses the first reply.
func (s *scene) callAfterDroppedReply(c call) reply {
	s.t.Helper()
	g := s.connect(dropFirstReply)
	if !s.client.endsRun {
		replies := s.converse(c, c)
		s.expectLost(replies[0])
		return s.settle(c, replies[1])
	}
	if _, failure := s.try(c, c); failure == "" || g.calls.Load() != 1 {
		s.t.Errorf("the run ends with %q after %d calls, want an error after one", failure, g.calls.Load())
	}
	return s.call(c)
}

// awaitChange calls leasehold_wait until the call of r has another status.
func (s *scene) awaitChange(r reply) (next reply) {
	s.t.Helper()
	lab.Until(s.t, "the call is no longer "+r.Status, func() bool {
		next = s.call(call{"leasehold_wait", arguments{Call: r.Call}})
		return next.Status != r.Status
	})
	return next
}

// hold delays the receiver's response to the refund, after its effect.
func (s *scene) hold() (arrived <-chan struct{}, release func()) {
	in, out := make(chan struct{}), make(chan struct{})
	announce := sync.OnceFunc(func() { close(in) })
	s.receiver.afterEffect.Store(s.refund.Arguments.Charge, func(a *lab.Arrival) {
		announce()
		a.Wait(out)
	})
	return in, sync.OnceFunc(func() { close(out) })
}

// expect checks a reply's status, and a part of its advice.
func (s *scene) expect(r reply, status, advice string) reply {
	s.t.Helper()
	if r.Status != status || r.Call == "" || !strings.Contains(r.Next, advice) || (r.Receipt != "") != (status == "succeeded") {
		s.t.Fatalf("the model is shown %s\nwant %s with the advice %q", r.shown, status, advice)
	}
	return r
}

// expectDone checks that the model is shown the result, and as many effects as the receiver has had.
func (s *scene) expectDone(r reply, times int) reply {
	s.t.Helper()
	s.expectEffects(times)
	s.expect(r, "succeeded", "done")
	if r.TimesDone != times || r.Result.State != "done" {
		s.t.Errorf("the model is shown %s\nwant the receiver's result and times_done %d", r.shown, times)
	}
	return r
}

// expectReplay is expectDone for a request that has found an earlier call.
func (s *scene) expectReplay(r reply, times int) reply {
	s.t.Helper()
	s.expectDone(r, times)
	if !r.Replayed || !strings.Contains(r.Next, "not done again") {
		s.t.Errorf("the model is shown %s\nwant a replay", r.shown)
	}
	return r
}

// expectLost checks that the model is shown the client's error.
func (s *scene) expectLost(r reply) {
	s.t.Helper()
	if r.Status != "" || r.shown == "" {
		s.t.Errorf("the model is shown %q, want an error of the client", r.shown)
	}
}

func (s *scene) expectEffects(want int) {
	s.t.Helper()
	if got := s.receiver.effects(s.refund.Arguments.Charge); got != want {
		s.t.Errorf("the receiver has had %d effects, want %d", got, want)
	}
}
