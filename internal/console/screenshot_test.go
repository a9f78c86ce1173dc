//go:build release && !race

package console_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/go-rod/rod/lib/proto"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// `make screenshot` copies this test's picture to the README.
func TestReadmeScreenshot(t *testing.T) {
	t.Parallel()
	s, b, src := setup(t), chromium(t), axe(t)
	s.runShop()
	p := s.open(t, b, "otto", "/overview")
	p.says("Failure rate")
	p.checkViews(src, "shop-overview")
	p.visit("/fleet")
	p.says("invoice, order, refund, signup")
	p.checkViews(src, "shop-fleet")

	if err := errors.Join(
		proto.EmulationSetEmulatedMedia{Features: []*proto.EmulationMediaFeature{{Name: "prefers-color-scheme", Value: "light"}}}.Call(p.Page),
		proto.EmulationSetScrollbarsHidden{Hidden: true}.Call(p.Page),
		p.SetViewport(&proto.EmulationSetDeviceMetricsOverride{Width: 1280, Height: 692, DeviceScaleFactor: 1}),
	); err != nil {
		t.Fatal(err)
	}
	p.visit("/runs")
	p.says("refund-311")
	picture, err := p.Screenshot(false, &proto.PageCaptureScreenshot{Format: proto.PageCaptureScreenshotFormatPng})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join("..", "..", "artifacts", "console", "readme.png"), picture, 0o644); err != nil {
		t.Fatal(err)
	}
	p.quiet()
}

// runShop executes a shop's tasks on a real worker. Most finish, and the newest wait for different reasons.
func (s *scene) runShop() {
	s.t.Helper()
	cfg := worker.DefaultConfig()
	cfg.Name, cfg.PollInterval, cfg.ParkAfter = "shop-1", 50*time.Millisecond, time.Millisecond
	cfg.RetryBase, cfg.RetryCap = time.Hour, time.Hour
	cfg.Tools = map[string]tools.Capabilities{"charge": charge, "refund": {Class: tools.ClassNone, MaxRequestMS: 1, Approval: true}}
	w, err := worker.New(cfg, s.Worker, shopWorkflows(), slog.New(slog.DiscardHandler), worker.Metrics{})
	if err != nil {
		s.t.Fatal(err)
	}
	ledgertest.Run(s.t, w)
	create := func(name string, n int) {
		task := store.NewTask{TaskID: protocol.TaskID(fmt.Sprint(name, "-", n)), Workflow: name, Input: []byte(strconv.Itoa(n))}
		if created, err := s.Operator.CreateTasks(s.t.Context(), store.Actor{Name: "shop"}, []store.NewTask{task}); err != nil || created[0].Err != nil {
			s.t.Fatal(err, created)
		}
	}
	for i := range 40 {
		create("order", 1001+i)
		if i%3 == 0 {
			create("invoice", 501+i)
		}
	}
	create("order", 1054)
	create("signup", 88)
	create("invoice", 600)
	create("order", 1055)
	create("refund", 311)
	s.Until("the runs to finish or wait", func() bool {
		s.Succeed("charge")
		return s.Text(`SELECT concat((SELECT count(*) FROM leasehold.agent_runs WHERE finished_at IS NULL), ' ',
		  (SELECT count(*) FROM leasehold.run_waits), ' ', (SELECT count(*) FROM leasehold.run_journal WHERE kind = 'retry'))`) == "3 2 1"
	})
}

func shopWorkflows() []workflow.Workflow {
	type amount struct {
		Amount int `json:"amount"`
	}
	return []workflow.Workflow{
		workflow.Define("order", func(ctx context.Context, run *workflow.Run, n int) (string, error) {
			if n%17 == 0 {
				return "", workflow.Fail(errors.New("item A-113 is out of stock"))
			}
			_, err := workflow.Tool[any, json.RawMessage]{Name: "charge"}.Call(ctx, run, "charge", amount{4900})
			return "paid", err
		}),
		workflow.Define("refund", func(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
			_, err := workflow.Tool[any, json.RawMessage]{Name: "refund"}.Call(ctx, run, "refund", amount{4900})
			return "refunded", err
		}),
		workflow.Define("invoice", func(_ context.Context, _ *workflow.Run, n int) (string, error) {
			if n == 600 {
				return "", errors.New("the tax service returned 503")
			}
			return "sent", nil
		}),
		workflow.Define("signup", func(ctx context.Context, run *workflow.Run, _ struct{}) (bool, error) {
			return workflow.Signal[bool]("verified").Ask(ctx, run, "verify", "Does the VAT number match the company?").Get(ctx)
		}),
	}
}
