package api_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// sum replies with the sum of the requests so far. It succeeds at 0, and fails at a negative number.
var sum = workflow.Define("job", func(ctx context.Context, run *workflow.Run, total int) (int, error) {
	request, err := workflow.Signal[workflow.Request[int]]("add").Receive(ctx, run, "request")
	switch {
	case err != nil || request.Data == 0:
		return total, err
	case request.Data < 0:
		return 0, workflow.Fail(errors.New(hidden))
	}
	if err := workflow.Publish(ctx, run, "reply", request.ReplyTo, total+request.Data); err != nil {
		return 0, err
	}
	return 0, workflow.ContinueAsNew(total + request.Data)
})

func addition(task client.TaskID, key string, n int) client.Signal {
	return client.Signal{Name: "add", Key: key, Data: []byte(strconv.Itoa(n)), Start: &client.NewTask{TaskID: task, Workflow: "job", Input: []byte("0")}}
}

func (s *scene) wantReply(token string, request client.Signal, want int, wantErr error) {
	s.t.Helper()
	if got, err := client.Request[int](s.t.Context(), s.as(token), request); got != want || !errors.Is(err, wantErr) {
		s.t.Fatalf("request %q: got %d, %v; want %d, %v", request.Key, got, err, want, wantErr)
	}
}

func TestRequestIsHandledOnceAndGetsItsOwnReply(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	runtest.Start(t, s.Scene, sum)
	s.wantReply("shop", addition("sum", "a", 1), 1, nil)
	for _, invalid := range []string{`7`, ``, `{"data":7}`, `{"data":7,"reply_to":"status"}`, `{"data":7,"reply_to":"reply.a b"}`, `{"data":7,"reply_to":1}`} {
		_, err := s.as("shop").SendSignal(t.Context(), client.Signal{TaskID: "sum", Name: "add", Data: []byte(invalid)}, client.Actor{})
		s.check(err)
	}
	s.wantReply("shop", addition("sum", "b", 2), 3, nil)
	s.wantReply("shop", addition("sum", "a", 1), 1, nil)
	s.wantReply("shop", addition("sum", "a", 5), 0, client.ErrConflict)
	s.wantReply("shop", addition("sum", "", 5), 0, client.ErrInvalid)
	s.wantReply("shop", addition("sum", "end", 0), 0, client.ErrTerminal)
	s.wantReply("shop", addition("sum", "b", 2), 3, nil)
	s.wantReply("shop", addition("sum", "late", 2), 0, client.ErrTerminal)
	_, err := client.Request[int](t.Context(), s.as("shop"), addition("fails", "a", -1))
	if _, failed := errors.AsType[*client.FailedError](err); !failed {
		t.Errorf("a failed task: %v", err)
	}
}

func TestLongTextArrivesAsReplyEventAndQuestion(t *testing.T) {
	t.Parallel()
	// JSON takes six bytes for each of these characters.
	s, text := setup(t, nil), strings.Repeat("<&\x01\x00", 64<<10)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	runtest.Start(t, s.Scene, workflow.Define("job", func(ctx context.Context, run *workflow.Run, _ any) (bool, error) {
		request, err := workflow.Signal[workflow.Request[int]]("add").Receive(ctx, run, "request")
		if err != nil {
			return false, err
		}
		if err := workflow.Publish(ctx, run, "reply", request.ReplyTo, text); err != nil {
			return false, err
		}
		return workflow.Signal[bool]("agree").Ask(ctx, run, "agree", text).Get(ctx)
	}))
	shop := s.as("shop")
	if got, err := client.Request[string](ctx, shop, addition("chat", "a", 1)); err != nil || got != text {
		t.Fatalf("the reply has %d bytes, %v", len(got), err)
	}
	s.Until("the whole question", func() bool {
		open, err := s.as("vera").ListQuestions(ctx, store.Page{})
		s.check(err)
		return len(open) == 1 && open[0].Text == strings.ReplaceAll(text, "\x00", "\ufffd")
	})
	_, err := s.Operator.SendSignal(ctx, store.Signal{TaskID: "chat", Name: "agree", Data: []byte("true")}, reviewer)
	s.check(err)
	var streamed string
	for e, err := range shop.TaskProgress(ctx, "chat", "") {
		s.check(err)
		if e.Value != nil {
			s.check(json.Unmarshal(e.Value.Data, &streamed))
		}
	}
	if agreed, err := client.Wait[bool](ctx, shop, "chat"); err != nil || !agreed || streamed != text {
		t.Errorf("the event has %d bytes, and the task returned %t, %v", len(streamed), agreed, err)
	}
}

func TestReplyOutlastsManyRunsButNotAFreshRetry(t *testing.T) {
	t.Parallel()
	s, ctx := setup(t, nil), t.Context()
	runtest.Start(t, s.Scene, sum)
	continueOften := func() {
		for i := range 25 {
			_, err := s.as("shop").SendSignal(ctx, client.Signal{TaskID: "sum", Name: "add", Data: fmt.Appendf(nil, `{"data":1,"reply_to":"reply.%d"}`, i)}, client.Actor{})
			s.check(err)
		}
	}
	old := client.Signal{TaskID: "sum", Name: "add", Key: "old", Data: []byte(`{"data":1,"reply_to":"reply.old"}`)}
	s.wantReply("shop", addition("sum", "first", 1), 1, nil)
	_, err := s.as("shop").SendSignal(ctx, old, client.Actor{})
	s.check(err)
	continueOften()
	s.wantReply("shop", addition("sum", "last", 1), 28, nil)
	s.wantReply("shop", addition("sum", "first", 1), 1, nil)

	if _, err := client.Request[int](ctx, s.as("shop"), addition("sum", "fail", -1)); err == nil {
		t.Fatal("the task has not failed")
	}
	_, err = s.Operator.RetryTask(ctx, store.RetryTask{TaskID: "sum", Fresh: true, Actor: store.Actor{Name: "test", Reason: "test"}})
	s.check(err)
	continueOften()
	s.wantReply("shop", addition("sum", "first", 1), 54, nil)
	if found, err := s.as("shop").TaskValue(ctx, "sum", "reply.old", "", 0); err != nil || found.Value != nil {
		t.Errorf("a reply from before the fresh retry: %+v, %v", found.Value, err)
	}
}

func TestUnmaskOwnCoversOnlyResultsAndValuesOfOwnTasks(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	runtest.Start(t, s.Scene, sum)
	const secret = 918273645
	for _, token := range []string{"mailer", "shop"} {
		s.wantReply(token, addition(client.TaskID(token), "a", secret), secret, nil)
		s.wantReply(token, addition(client.TaskID(token), "end", 0), 0, client.ErrTerminal)
	}
	if _, err := client.Request[int](t.Context(), s.as("mailer"), addition("fails", "a", -1)); !strings.Contains(fmt.Sprint(err), hidden) {
		t.Fatal(err)
	}
	s.hide()
	s.wantReply("mailer", addition("mailer", "a", secret), secret, nil)
	if got, err := client.Wait[int](t.Context(), s.as("mailer"), "mailer"); got != secret {
		t.Errorf("its own result: %d, %v", got, err)
	}
	for token, task := range map[string]client.TaskID{"mailer": "shop", "shop": "shop", "ada": "mailer"} {
		s.wantReply(token, addition(task, "a", secret), 0, client.ErrMasked)
		if _, err := client.Wait[int](t.Context(), s.as(token), task); !errors.Is(err, client.ErrMasked) || !strings.Contains(err.Error(), "unmask=own") {
			t.Errorf("%s reads the result of %s: %v", token, task, err)
		}
	}
	for _, path := range []string{"mailer/stream?progress=true", "fails/result"} {
		got := s.say("mailer", http.MethodGet, "/api/v1/tasks/"+path, "", nil).body
		if strings.Contains(got, hidden) || strings.Contains(got, strconv.Itoa(secret)) || !strings.Contains(got, "$masked") {
			t.Errorf("%s: %s", path, got)
		}
	}
}
