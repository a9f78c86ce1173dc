//go:build ci

package cli_test

import (
	"bufio"
	"context"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

func TestSayPrintsTheAnswerToItsOwnMessage(t *testing.T) {
	t.Parallel()
	s := serve(t)
	runtest.StartChat(t, s.Scene, agent.Tool{})
	image, text := s.file("box.png", "\x89PNG\r\n\x1a\n"), s.file("box.txt", "a box")
	for i, c := range []struct {
		args string
		code int
		want string
	}{
		{"agent one", cli.ExitOK, "sent"},
		{"agent two --wait --key k", cli.ExitOK, "Echo: two\n"},
		{"agent three --wait -o json --image " + image, cli.ExitOK, `"cached_tokens": 100`},
		{"agent two --wait --key k", cli.ExitOK, "Echo: two\n"},
		{"agent", cli.ExitUsage, "TASK, TEXT"},
		{"agent -", cli.ExitUsage, "TEXT is empty"},
		{"agent hi --image " + text, cli.ExitUsage, "--image: " + text + " is not a PNG"},
		{"none hi", cli.ExitNotFound, "none"},
		{"agent --end --wait", cli.ExitOK, ""},
		{"agent --end --wait --timeout 1m", cli.ExitConflict, "agent"},
	} {
		args := strings.Fields("task say " + c.args)
		run := func() (int, string, string) { return s.run(append(args, "--config", s.config)...) }
		if i%2 == 1 {
			run = func() (int, string, string) { return s.as("otto", args...) }
		}
		if code, out, said := run(); code != c.code || !strings.Contains(out+said, c.want) {
			t.Errorf("%s: exit code %d\n%s%s", c.args, code, out, said)
		}
	}
}

func TestSayDoesNotWaitForAPurgedAnswer(t *testing.T) {
	t.Parallel()
	s := serve(t)
	chat := runtest.StartChat(t, s.Scene, agent.Tool{})
	say := func(text string) (int, string) {
		code, out, said := s.as("otto", "task", "say", "agent", text, "--key", text, "--wait", "--timeout", "20s")
		return code, out + said
	}
	say("first")
	for range 55 {
		chat.Say(agent.UserMessage{Text: "more"})
	}
	say("last")
	s.Until("the first run to be purged", func() bool {
		done, err := s.Reconciler.Purge(t.Context(), store.Purge{Rules: store.Retention{{PurgeAfter: time.Millisecond}}, Actor: store.Actor{Name: "reconciler"}})
		if err != nil {
			t.Fatal(err)
		}
		return done.Runs > 0
	})
	if code, out := say("first"); code != cli.ExitNotFound || !strings.Contains(out, "has been purged") {
		t.Errorf("exit code %d: %s", code, out)
	}
	if code, out := say("last"); code != cli.ExitOK || out != "Echo: last\n" {
		t.Errorf("exit code %d: %s", code, out)
	}
}

func TestWatchPrintsTextAsItArrives(t *testing.T) {
	t.Parallel()
	for _, via := range []string{"database", "server"} {
		t.Run(via, func(t *testing.T) {
			t.Parallel()
			s := serve(t)
			chat := runtest.StartChat(t, s.Scene, agent.Tool{})
			// Only the stream can cause a second poll.
			args := []string{"run", "watch", "agent", "--interval", "1h", "--config", s.config}
			if via == "server" {
				args = append(args, "--server", s.url, "--token-file", filepath.Join(s.dir, "vera"))
			}
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			defer stop()
			out, pipe := io.Pipe()
			defer out.Close()
			code := make(chan int, 1)
			go func() {
				code <- cli.Main(ctx, args, cli.Streams{Out: pipe, Err: io.Discard}, runner.Builtins())
				_ = pipe.Close()
			}()
			lines := bufio.NewScanner(out)
			await := func(want string) {
				t.Helper()
				for lines.Scan() {
					if strings.Contains(lines.Text(), want) {
						return
					}
				}
				t.Fatalf("no line has %q", want)
			}
			await("\tpark\t")
			chat.Say(agent.UserMessage{Text: "stream it", End: true})
			await("\tmessage\t1\tends the conversation; stream it")
			chat.Write("Hello")
			await("\ttext\tturn-1.reply, epoch 2\tHello")
			chat.Finish(nil)
			await("\tturn\t1\t120 tokens in (100 cached), 15 out (5 reasoning); Hello")
			_, _ = io.Copy(io.Discard, out)
			if <-code != cli.ExitOK {
				t.Error("the command failed")
			}
		})
	}
}

func TestSayTellsThatTheAgentWaitsForAnOperator(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		prompt, flags string
		code          int
		want          string
	}{
		{"ask", "--wait --timeout 1ms", cli.ExitConflict, "only an operator can answer"},
		{"delegate", "", cli.ExitOK, "only an operator can approve"},
		{"pay", "--interrupt", cli.ExitOK, ""},
	} {
		t.Run(c.prompt, func(t *testing.T) {
			t.Parallel()
			s := serve(t)
			runtest.StartHeldChat(t, s.Scene, agent.Tool{}, c.prompt)
			code, _, said := s.as("shop", strings.Fields("task say agent no "+c.flags)...)
			if code != c.code || !strings.Contains(said, c.want) || c.want == "" && said != "" {
				t.Errorf("exit code %d: %s", code, said)
			}
		})
	}
}

func TestSayWarnsIfTheWorkflowDoesNotReceiveMessages(t *testing.T) {
	t.Parallel()
	s := serve(t)
	runtest.StartRequestChat(t, s.Scene).Hold()
	// This workflow receives one message in its first run, and then waits for another signal.
	first := runtest.Start(t, s.Scene, workflow.Define("listener", func(ctx context.Context, run *workflow.Run, heard *bool) (int, error) {
		if heard != nil {
			return workflow.Signal[int]("go").Receive(ctx, run, "go")
		}
		if _, err := agent.NextMessage.Receive(ctx, run, "next"); err != nil {
			return 0, err
		}
		return 0, workflow.ContinueAsNew(true)
	}))
	runtest.Await(t, s.Scene, first, "waiting for signal message")
	say := func(user, args, want string) {
		t.Helper()
		code, out, said := s.as(user, strings.Fields("task say -o json "+args)...)
		if code != cli.ExitOK || strings.Contains(out, "warning") || !strings.Contains(said, want) || want == "" && said != "" {
			t.Errorf("%s: %s: exit code %d\n%s%s", user, args, code, out, said)
		}
	}
	for _, user := range []string{"otto", "shop"} {
		say(user, "chat stop", "may never receive")
		say(user, "chat stop --interrupt", "interrupts nothing")
	}
	say("shop", "listener one", "")
	runtest.Await(t, s.Scene, first, "succeeded")
	say("shop", "listener two", "")
	say("shop", "listener stop --interrupt", "interrupts nothing")
}
