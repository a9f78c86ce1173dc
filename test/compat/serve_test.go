//go:build compat

package compat_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
)

func TestServeUpgradesAReleaseAndFinishesItsRuns(t *testing.T) {
	t.Parallel()
	s := newSite(t, latest, "")
	run := s.old.create("sealed", "plan", `{steps: [{id: store, tool: vault, request: {task: sealed, card: "4242"}}]}`)
	worker := s.old.start(latest.worker())
	s.old.Until("the call is registered", func() bool { return s.old.Number(`SELECT count(*) FROM leasehold.tool_operations`) == 1 })
	stop(t, worker...)

	environ := []string{"LEASEHOLD_DATABASE_DSN=" + s.db.DSN("superuser"), "LEASEHOLD_SECRET=" + strings.Repeat("secret", 6)}
	serve := s.new.StartCommand("serve", environ, s.new.Program("leasehold"), "serve", "--config", s.new.config)
	s.new.UntilRun(run, protocol.RunSucceeded)
	s.checkOneEffectPerTask(t)
	stop(t, serve)
}
