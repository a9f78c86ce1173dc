package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/wiretest"
)

func smallChatExperiment() experiment {
	return withPrograms(experiment{
		Name: "small_chats", Row: "many Python chats on one worker", Once: true, Configure: configureChat,
		Figures: []figure{{
			Name: "chat_executions", Unit: "executions/chat", Baseline: previousName, Goal: valueAtMost(1),
			What: "1,000 Python chats that each get three messages, a minute apart, and ask a model with httpx",
		}},
	}, measureSmallChats)
}

func measureSmallChats(ctx context.Context, f *fleet) (measures, error) {
	const messages = 3
	chats := f.opts.size(1000, 5)
	if err := f.startApp(ctx, benchRequirements, "small_chat:app"); err != nil {
		return nil, err
	}
	if err := f.createAll(ctx, 0, chats, "chat", func(int) string { return "null" }); err != nil {
		return nil, err
	}
	if err := f.awaitChats(ctx, chats, 0); err != nil {
		return nil, err
	}
	gap := f.opts.time(time.Minute, time.Second) / time.Duration(chats)
	began := time.Now()
	for i := range messages * chats {
		if err := firstOf(wait(ctx, time.Duration(i)*gap-time.Since(began)), f.say(ctx, i%chats, script{}.prompt())); err != nil {
			return nil, err
		}
	}
	err := f.awaitChats(ctx, chats, messages*chats)
	executions, readErr := os.ReadFile(filepath.Join(f.dir, "executions"))
	return measures{"chat_executions": float64(len(executions)) / float64(chats)}, firstOf(err, readErr)
}

func evictedChatExperiment() experiment {
	return withPrograms(experiment{
		Name: "evicted_chat", Row: "a message to the guide's chat after its eviction", Once: true, Configure: configureChat,
		Figures: []figure{
			{
				Name: "evicted_chat_200", Unit: "ms", Baseline: previousName, Goal: ratioAtMost(1),
				What: "a message to each release's `examples/frameworks/support.py` after 200 turns, on a new worker, until the chat waits again",
			},
			{Name: "evicted_chat_growth", Unit: "x time", Baseline: previousName, Goal: valueAtMost(2), What: "the same, against 20 turns"},
		},
	}, measureEvictedChat)
}

func measureEvictedChat(ctx context.Context, f *fleet) (measures, error) {
	if err := f.startApp(ctx, "test/python/testdata/frameworks/requirements/all.txt", "support:app"); err != nil {
		return nil, err
	}
	if err := f.createAll(ctx, 0, 1, "chat", func(int) string { return `{"customer":"ann"}` }); err != nil {
		return nil, err
	}
	early, err := f.timeEvictedChat(ctx, f.opts.size(20, 1))
	if err != nil {
		return nil, err
	}
	late, err := f.timeEvictedChat(ctx, f.opts.size(200, 3))
	return measures{"evicted_chat_200": late, "evicted_chat_growth": late / early}, err
}

// timeEvictedChat brings the only chat to that many turns, and returns the median milliseconds of its next messages.
func (f *fleet) timeEvictedChat(ctx context.Context, turns int) (float64, error) {
	message := `{"reply_to":"reply.bench","data":` + script{}.prompt() + "}"
	turn := func() error {
		replies := int(f.remote.replies.Load()) + 1
		return firstOf(f.say(ctx, 0, message), f.awaitChats(ctx, 1, replies))
	}
	for f.remote.replies.Load() < int64(turns) {
		if err := turn(); err != nil {
			return 0, err
		}
	}
	took := make([]float64, f.opts.size(3, 1))
	for i := range took {
		f.kill("worker")
		// The plan shows that the new worker is ready.
		err := firstOf(f.start(ctx, "worker"), f.finish(ctx, "plan", planOf("plain", "{}", 1, false)))
		if err != nil {
			return 0, err
		}
		if took[i], err = medianTime(1, turn); err != nil {
			return 0, err
		}
	}
	return median(took), nil
}

// configureChat gives the worker an app with the workflow "chat". The guide's chat offers refund, which the model never calls.
func configureChat(ctx context.Context, f *fleet) (settings string, err error) {
	f.appAddress, err = wiretest.Reserve(ctx)
	settings = fmt.Sprintf(`  - {name: refund, kind: http, config: {url: "%s/tool"}}
worker: {app: {workflows: [chat], address: %q, token_file: token}}`, f.remote.URL, f.appAddress)
	return settings, firstOf(err, os.WriteFile(filepath.Join(f.dir, "token"), []byte(rand.Text()), 0o600))
}

// startApp serves an example of the fleet's release, or a module of the benchmark, with that release's package.
// Both releases get the working tree's libraries, so that a faster agent framework does not count for Leasehold.
func (f *fleet) startApp(ctx context.Context, requirements, app string) error {
	env, err := installPython(ctx, "current", requirements)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, filepath.Join(env.venv, "bin/python"),
		"-m", "leasehold", "workflows", app, "--listen", f.appAddress, "--token-file", "token")
	cmd.Dir = f.dir
	cmd.Env = []string{fmt.Sprintf("PYTHONPATH=%[1]s/clients/python/src:%[1]s/examples/frameworks:%[2]s/bench/python", sourceOf(env.root, f.release), env.root)}
	cmd.SysProcAttr = exitWithParent()
	if err := firstOf(f.startProcess("app", cmd), awaitListener(ctx, f.appAddress)); err != nil {
		return fmt.Errorf("%w: %s", err, f.logTail())
	}
	return nil
}

// say sends a message through the fleet's console, because the current store cannot signal an older schema.
func (f *fleet) say(ctx context.Context, chat int, data string) error {
	_, err := f.request(ctx, fmt.Sprintf("%s/api/v1/tasks/%s/signals", f.console, taskID(chat)), `{"name":"say","data":`+data+"}")
	return err
}

// awaitChats waits until the model has had that many requests, and that many chats wait for a message.
func (f *fleet) awaitChats(ctx context.Context, chats, replies int) error {
	err := until(ctx, 3*time.Minute, "the chats", func() (bool, error) {
		if f.remote.replies.Load() < int64(replies) {
			return false, nil
		}
		return query[bool](ctx, f.database, `SELECT count(*) >= $1 AND NOT EXISTS (SELECT FROM leasehold.worker_leases WHERE owner IS NOT NULL)
		  FROM leasehold.run_waits WHERE 'say' = ANY (operations)`, chats)
	})
	if err != nil {
		return fmt.Errorf("%w: %s", err, f.logTail())
	}
	return nil
}
