//go:build ci

package api_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/api"
	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

const chunkCount = `SELECT count(*)::text FROM leasehold.run_chunks`

func TestStreamHasTextTurnsAndEndAndResumesAnywhere(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	chat := runtest.StartChat(t, s.Scene, agent.Tool{})
	r := s.follow("agent", "")
	chat.Say(agent.UserMessage{Text: "stream\nit", Images: []agent.Image{{URL: "https://example.org/a.png"}}})
	r.expect("run", "message turn-1.message images=1 stream\nit")
	chat.Write("a\x00\n\xe2\x82")
	r.expect("text turn-1.reply 0 a\x00\n")
	inText := r.last.ID
	s.server.CloseClientConnections()
	chat.Write("\xac")
	r.expect("text turn-1.reply 3 €")
	s.follow("agent", inText).expect("text turn-1.reply 3 €")
	chat.Finish(nil)
	r.expect("turn turn-1.reply final=true a\x00\n€")
	if turn := r.last.Turn; turn.Reasoning == "" || turn.CachedTokens != 100 || turn.ReasoningTokens != 5 {
		t.Errorf("the turn is %+v", turn)
	}
	s.Until("the deletion of the chunks", func() bool { return s.Text(chunkCount) == "0" })

	chat.Say(agent.UserMessage{Text: "bye", End: true})
	rest := []string{"message turn-2.message images=0 bye", "turn turn-2.reply final=true Echo: bye", "end succeeded"}
	r.expect(rest...)
	resumed := s.follow("agent", inText)
	resumed.expect("turn turn-1.reply")
	resumed.expect(append(rest, "nothing")...)
	for id, want := range map[string]int{inText: http.StatusOK, r.last.ID: http.StatusNoContent, "x": http.StatusUnprocessableEntity} {
		got := s.say("shop", http.MethodGet, "/api/v1/tasks/agent/stream", "", func(r *http.Request) { r.Header.Set("Last-Event-ID", id) })
		if got.status != want || strings.Contains(got.body, "turn-1.message") || want == http.StatusOK && !strings.Contains(got.body, "id: "+r.last.ID+"\nevent: end\n") {
			t.Errorf("after %s: %d %s", id, got.status, got.body)
		}
	}
	if _, err := s.Operator.EraseTask(t.Context(), "agent", false, store.Actor{Name: "ann", Reason: "a test"}); err != nil {
		t.Fatal(err)
	}
	s.follow("agent", inText).expect("discard turn-1.reply", "end succeeded", "nothing")
	if _, err, _ := s.follow("other", inText).next(); !errors.Is(err, client.ErrInvalid) {
		t.Errorf("with the cursor of another task: %v", err)
	}
}

func TestStreamDiscardsTheTextOfALostAttempt(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	chat := runtest.StartChat(t, s.Scene, agent.Tool{})
	r := s.follow("agent", "")
	chat.Say(agent.UserMessage{Text: "stream"})
	chat.Write("half")
	r.expect("run", "message", "text turn-1.reply 0 half")
	inText := r.last.ID
	chat.Finish(errors.New("connection reset"))
	chat.Write("again")
	lost := []string{"discard turn-1.reply", "turn turn-1.reply final=false No reply (lost)", "text turn-1.2.reply 0 again"}
	r.expect(lost...)
	s.follow("agent", inText).expect(lost...)

	by := store.Actor{Name: "ann", Reason: "a test"}
	if _, err := s.Operator.CancelTask(t.Context(), "agent", by); err != nil {
		t.Fatal(err)
	}
	r.expect("discard turn-1.2.reply", "end cancelled")
	if _, err := s.Operator.RetryTask(t.Context(), store.RetryTask{TaskID: "agent", Actor: by}); err != nil {
		t.Fatal(err)
	}
	r = s.follow("agent", r.last.ID)
	r.expect("run fresh=false", "turn turn-1.2.reply final=false No reply (lost)")
	if _, err := s.Operator.CancelTask(t.Context(), "agent", by); err != nil {
		t.Fatal(err)
	}
	r.expect("end cancelled")
	if _, err := s.Operator.RetryTask(t.Context(), store.RetryTask{TaskID: "agent", Fresh: true, Actor: by}); err != nil {
		t.Fatal(err)
	}
	s.follow("agent", r.last.ID).expect("run fresh=true")
}

func TestStreamFollowsAConversationIntoItsNextRun(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	chat := runtest.StartChat(t, s.Scene, agent.Tool{})
	const turns = 52
	for i := 1; i <= turns; i++ {
		chat.Say(agent.UserMessage{Text: fmt.Sprint(i), End: i == turns})
	}
	// The second reader finds whole journals, which take several polls.
	for range 2 {
		r := s.follow("agent", "")
		for i := 1; i <= turns; i++ {
			if i == 1 || i == 51 {
				r.expect("run fresh=false")
			}
			r.expect(fmt.Sprintf("message turn-%d.message", i), fmt.Sprintf("turn turn-%d.reply final=true Echo: %d", i, i))
		}
		r.expect("end succeeded", "nothing")
	}
}

func TestStreamOfAGoWorkflowHasOnlyItsModelCalls(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	chat := runtest.StartCompletion(t, s.Scene)
	r := s.follow("summary", "")
	chat.Write("In short")
	r.expect("run", "text draft 0 In short")
	chat.Finish(nil)
	r.expect("turn draft final=true In short", "end succeeded")
}

func TestDataPolicyStopsText(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	hiding := runtest.StartChat(t, s.Scene, agent.Tool{Hides: true})
	hiding.Say(agent.UserMessage{Text: "stream"})
	hiding.Write("card 4111")
	// Each worker writes its first chunk at once, so the earlier one would be stored by now.
	public := runtest.StartCompletion(t, s.Scene)
	public.Write("public")
	r := s.follow("summary", "")
	r.expect("run", "text draft 0 public")
	if n := s.Text(chunkCount); n != "1" {
		t.Errorf("%s chunks", n)
	}
	hiding.Finish(nil)
	s.follow("agent", "").expect("run", "message", "turn turn-1.reply final=true (hidden)")

	// The task's family gains a hidden field after the chunk was stored.
	s.Exec(`BEGIN; SET LOCAL session_replication_role = replica; UPDATE leasehold.agent_tasks SET hidden_purged = true; COMMIT`)
	r = s.follow("summary", r.last.ID)
	r.expect("discard draft")
	public.Finish(nil)
	r.expect("turn draft final=true (hidden)", "end succeeded")
	s.follow("agent", "").expect("run", "message turn-1.message images=0 (hidden)")
}

func TestStreamsAreLimitedAndOutliveTheWriteTimeoutButNotTheServer(t *testing.T) {
	t.Parallel()
	s := setup(t, func(o *api.Options) { o.MaxStreams = 1 })
	chat := runtest.StartChat(t, s.Scene, agent.Tool{})
	server := httptest.NewUnstartedServer(s.server.Config.Handler)
	server.Config.WriteTimeout = time.Nanosecond
	server.Start()
	t.Cleanup(server.Close)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, server.URL+"/api/v1/tasks/agent/stream", nil)
	req.Header.Set("Authorization", "Bearer vera")
	resp, err := server.Client().Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got := s.say("vera", http.MethodGet, "/api/v1/tasks/agent/stream", "", nil); got.status != http.StatusServiceUnavailable || got.header.Get("Retry-After") == "" {
		t.Errorf("a second stream: %+v", got)
	}
	chat.Say(agent.UserMessage{Text: "hello"})
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() && lines.Text() != "event: turn" {
	}
	s.server.Config.Handler.(*api.API).EndStreams()
	if _, err := io.ReadAll(resp.Body); err != nil || lines.Text() != "event: turn" {
		t.Errorf("the stream ended at %q with %v", lines.Text(), err)
	}
	s.Until("a free stream", func() bool {
		return s.say("vera", http.MethodGet, "/api/v1/tasks/none/stream", "", nil).status == http.StatusNotFound
	})
}

func TestOneTokenGetsHalfOfTheStreams(t *testing.T) {
	t.Parallel()
	s := setup(t, func(o *api.Options) { o.MaxStreams = 4 })
	s.Plan("mail", mail, `{}`)
	var got []int
	for _, token := range []string{"shop", "shop", "shop", "vera", "otto", "ada"} {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, s.server.URL+"/api/v1/tasks/task-1/stream", nil)
		req.Header.Set("Authorization", "Bearer "+token)
		resp, err := s.server.Client().Do(req)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = resp.Body.Close() })
		got = append(got, resp.StatusCode)
	}
	if fmt.Sprint(got) != "[200 200 503 200 200 503]" {
		t.Errorf("got %v", got)
	}
}

func TestMessageIsCheckedBeforeItIsSent(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	chat := runtest.StartChat(t, s.Scene, agent.Tool{})
	start := func(id, workflow, more string) string {
		return fmt.Sprintf(`,"start":{"task_id":%q,"workflow":%q,"queue":"idle","input":{"model":"main","prompt":"p"%s}}`, id, workflow, more)
	}
	for _, c := range []struct {
		target, rest string
		status       int
		want         string
	}{
		{"tasks/agent", `{"text":"hi"},"key":"k"`, 200, `"duplicate":false`},
		{"tasks/agent", `{"text":"hi"},"key":"k"`, 200, `"duplicate":true`},
		{"tasks/agent", `{"interrupt":true}`, 422, "body.data.text: is required"},
		{"tasks/agent", `{"text":"hi","interupt":true}`, 422, "optionally with interrupt"},
		{"tasks/agent", `{"text":" "}`, 422, "body.data.text: is required"},
		{"tasks/agent", `{"text":1}`, 422, "body.data.text: cannot be a JSON number"},
		{"tasks/agent", `"hi"`, 422, "body.data: must be an object"},
		{"tasks/agent", `{"text":"hi","ends":true}`, 422, `and not \"ends\"`},
		{"tasks/agent", `{"images":[{"media_type":"image/png","data":"?"}]}`, 422, "body.data.images[0].data"},
		{"runs/" + chat.RunID.String(), `{"text":"hi"}`, 409, "send a message to the task"},
		{"tasks/none", `{"text":"hi"}`, 404, "not-found"},
		{"tasks/new", `{"text":"hi"}` + start("new", "agent", `,"conversation":true`), 200, "run_id"},
		{"tasks/once", `{"text":"hi"}` + start("once", "agent", ""), 409, "conversation: true"},
		{"tasks/own", `7` + start("own", "order", ""), 200, "run_id"},
	} {
		got := s.say("shop", http.MethodPost, "/api/v1/"+c.target+"/signals", `{"name":"message","data":`+c.rest+`}`, nil)
		if got.status != c.status || !strings.Contains(got.body, c.want) {
			t.Errorf("%s %s: %d %s", c.target, c.rest, got.status, got.body)
		}
	}
}

func TestConversationIsStuckOnlyWhileItsModelFails(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	chat := runtest.StartChat(t, s.Scene, agent.Tool{})
	vera := s.as("vera")
	run, err := vera.GetRun(t.Context(), chat.RunID)
	if inbox, _ := vera.CountInbox(t.Context()); err != nil || run.Cause != nil || inbox != 0 {
		t.Errorf("the waiting run has the cause %+v, and the inbox %d items: %v", run.Cause, inbox, err)
	}
	chat.Say(agent.UserMessage{Text: "stream"})
	chat.Finish(&agent.ModelError{Kind: agent.Unavailable, Message: "overloaded", RetryAfter: time.Hour})
	runtest.Await(t, s.Scene, chat.RunID, "sleeping")
	if run, err = vera.GetRun(t.Context(), chat.RunID); err != nil || run.Cause == nil || run.Cause.Summary != "model main is unavailable: overloaded" {
		t.Errorf("the cause is %+v, %v", run.Cause, err)
	}
}
