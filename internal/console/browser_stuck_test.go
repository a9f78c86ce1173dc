//go:build release && !race

package console_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestOnePageNamesTwelveCausesInBrowser(t *testing.T) {
	t.Parallel()
	s, src := setup(t), axe(t)
	planted := runtest.Stuck(t, s.Scene)
	p := s.open(t, chromium(t), "ada", "/stuck")
	kinds := map[store.CauseKind]bool{}
	for _, want := range planted {
		kinds[want.Kind] = true
		group := p.eval(`document.getElementById('` + string(want.Kind) + `')?.innerText ?? ''`)
		for _, text := range []string{causes.Title(want.Kind), string(want.Task), want.Summary} {
			if !strings.Contains(group, text) {
				t.Errorf("the group %s does not say %q:\n%s", want.Kind, text, group)
			}
		}
	}
	if len(kinds) < 12 {
		t.Errorf("only %d kinds of cause were planted", len(kinds))
	}
	for _, text := range []string{"sleeper", "listener", "broken", runtest.Secret} {
		if strings.Contains(p.eval(`document.body.innerText`), text) {
			t.Errorf("the page shows %q", text)
		}
	}
	p.checkViews(src, "stuck")

	p.follow("#model_down .task a")
	p.says("Stuck: ")
	p.says("is unavailable: 503")
	p.checkViews(src, "run-stuck")
	p.visit("/runs/refund")
	p.says("awaiting approval")
	p.says("asked by ann")
	if title := p.eval(`document.querySelector('h1').innerText`); title != "refund" {
		t.Errorf("the run's page is titled %q", title)
	}
	p.checkViews(src, "run-approval")
	s.Exec(`SET session_replication_role = replica;
	  UPDATE leasehold.worker_leases l SET owner = 'w', expires_at = now() + '1 min' FROM leasehold.agent_runs r WHERE r.run_id = l.run_id AND task_id = 'sleeper';
	  INSERT INTO leasehold.running_steps SELECT run_id, 'w', revision, 'render', now(), 'infinity' FROM leasehold.agent_runs WHERE task_id = 'sleeper';
	  RESET session_replication_role`)
	p.visit("/runs/sleeper")
	p.says("Step render has been running for")
	p.checkViews(src, "run-step")
	p.visit("/runs")
	p.says("order 4711 does not exist")
	p.checkViews(src, "runs-stuck")
	p.visit("/overview")
	p.says("no worker serves this")
	p.checkViews(src, "overview-stuck")
	if got := s.send("ada", "/schedules", "name=nightly&cron=@daily&time_zone=UTC&task={workflow: jbo}&reason=x", nil); got.status != 303 {
		t.Fatalf("create a schedule: %d", got.status)
	}
	p.visit("/schedules/nightly")
	p.says("No worker serves workflow jbo")
	p.checkViews(src, "schedule-stuck")
	p.quiet()
}

func TestWaitingWorkIsExplainedInBrowser(t *testing.T) {
	t.Parallel()
	s := setup(t)
	src := axe(t)
	runtest.Stuck(t, s.Scene)
	id := s.respond(unkeyed, nil, 409, `{"error":"name taken","trace":"`+strings.Repeat("f0", 200)+`"}`)
	s.untilPageSays("/inbox", "name taken")
	p := s.open(t, chromium(t), "ada", "/inbox")
	if widest := p.eval(`[...document.querySelectorAll('#items thead th')].sort((a, b) => b.offsetWidth - a.offsetWidth)[0].innerText`); widest != "Reason" {
		t.Errorf("the widest column is %q", widest)
	}
	p.checkViews(src, "inbox-response")
	p.follow(`#items a[href^="/operations/acme/"]`)
	p.says("asked by ann")
	p.checkViews(src, "operation-asker")
	p.visit("/operations/" + string(id))
	p.checkViews(src, "operation-response")
	p.visit("/runs/second-in-line")
	p.checkViews(src, "run-key")
	p.follow("#cause a")
	p.says("sleeper")
	p.quiet()
}
