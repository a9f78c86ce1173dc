//go:build suite

package checkout_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs lab.Programs

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }

const stripeKey = "sk_test_of_the_fake"

var roles = []string{"worker", "dispatcher", "reconciler"}

type fixture struct {
	*lab.World

	t      *testing.T
	source string
	stripe *lab.Process
	shop   string
	// secrets is the environment that workers do not get.
	secrets  []string
	replicas [6]*lab.Process // two of each role
	orders   int
}

func setup(t *testing.T) (f *fixture, bin string) {
	t.Helper()
	f = &fixture{World: labtest.New(t, &programs), t: t, source: filepath.Join(programs.Root, "examples/checkout")}
	bin = f.build("./cmd/shop", "./cmd/fakestripe")
	f.Exec(`GRANT CREATE, USAGE ON SCHEMA public TO leasehold_submitter`)
	f.stripe = f.StartCommand("stripe", nil, filepath.Join(bin, "fakestripe"), "-listen=127.0.0.1:0", "-lose=9", "-delay=300ms")
	f.secrets = []string{"SHOP_DSN=" + f.DB.DSN("submitter"), "STRIPE_KEY_FILE=" + f.File(stripeKey), "STRIPE_URL=" + urlOf(f.stripe)}
	f.shop = urlOf(f.StartCommand("shop", f.secrets, filepath.Join(bin, "shop"), "-listen=127.0.0.1:0"))
	return f, bin
}

func urlOf(p *lab.Process) string { return "http://" + p.AwaitLog(`127\.0\.0\.1:\d+`) }

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// build returns a folder with the three roles. args are further flags or programs.
func (f *fixture) build(args ...string) string {
	bin := f.t.TempDir()
	cmd := exec.CommandContext(f.Ctx, "go", "build", "-C", f.source, "-buildvcs=false", "-ldflags=-w", "-o", bin+"/")
	cmd.Args = append(append(cmd.Args, args...), "./cmd/worker", "./cmd/dispatcher", "./cmd/reconciler")
	if out, err := cmd.CombinedOutput(); err != nil {
		f.t.Fatalf("build: %v\n%s", err, out)
	}
	return bin
}

// buildNextRelease adds a field to the requests of all three tools.
func (f *fixture) buildNextRelease() string {
	replaced := map[string]string{}
	for _, name := range []string{"payments.go", "shipments.go"} {
		path := filepath.Join(f.source, "orders", name)
		text, err := os.ReadFile(path)
		f.must(err)
		replaced[path] = f.File(regexp.MustCompile(`type (Charge|Payment|Shipment) struct {`).ReplaceAllString(string(text), "$0\nGift bool"))
	}
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": replaced})
	f.must(err)
	return f.build("-overlay", f.File(string(overlay)))
}

func (f *fixture) start(replica int, bin string) {
	role := roles[replica%len(roles)]
	environ := []string{"LEASEHOLD_DATABASE_DSN=" + f.DB.DSN(role), "LEASEHOLD_HTTP_LISTEN=127.0.0.1:0"}
	if role != "worker" {
		environ = append(environ, f.secrets...)
	}
	f.replicas[replica] = f.StartCommand(role, environ, filepath.Join(bin, role), "--config", filepath.Join(f.source, "leasehold.yaml")).Ready()
}

// orderOf returns an order's card and country, and what Stripe must do for it.
func orderOf(n int) (card, country, events string) {
	switch n % 10 {
	case 3:
		return "pm_card_visa_chargeDeclined", "DE", "declined"
	case 7:
		return "pm_card_visa", "AQ", "charged refunded"
	}
	return "pm_card_visa", "DE", "charged"
}

// post sends ten orders, each twice.
func (f *fixture) post() {
	for i := range 20 {
		n := f.orders + i/2
		card, country, _ := orderOf(n)
		body := fmt.Sprintf(`{"id": "%d", "cents": 4900, "card": %q, "country": %q}`, n, card, country)
		req, err := http.NewRequestWithContext(f.Ctx, http.MethodPost, f.shop+"/orders", strings.NewReader(body))
		f.must(err)
		req.Close = true
		resp, err := (&http.Client{Timeout: lab.Limit}).Do(req)
		f.must(err)
		f.must(resp.Body.Close())
		if resp.StatusCode != http.StatusAccepted {
			f.t.Fatalf("the shop answered %s", resp.Status)
		}
	}
	f.orders += 10
}

// place posts orders, and returns while Stripe is answering a charge.
func (f *fixture) place() {
	charged := f.stripe.Count("charged")
	f.post()
	f.Within(2*lab.Limit, 20*time.Millisecond, "a card is charged", func() bool { return f.stripe.Count("charged") > charged })
}

const refusals = `leasehold.operation_journal WHERE evidence @> '{"answer": {"status": 409}}'`

func (f *fixture) count(from string) int64 { return f.Number(`SELECT count(*) FROM ` + from) }

func TestOrdersSurviveFaultsAndARollout(t *testing.T) {
	t.Parallel()
	f, old := setup(t)
	next := f.buildNextRelease()
	for i := range f.replicas {
		f.start(i, old)
	}
	// One replica may have all the work, so each role also loses both at once.
	for _, victims := range [][]int{{0, 3}, {1, 4}, {2, 5}, {0}, {1}, {2}} {
		f.place()
		for _, i := range victims {
			f.replicas[i].Kill()
		}
		for _, i := range victims {
			f.start(i, old)
		}
	}
	// One replica of each role stays frozen past its leases and claims. It wakes beside the next release.
	f.place()
	frozen := f.replicas
	for i := range roles {
		frozen[i].Freeze()
	}
	thaw := time.Now().Add(70 * time.Second)
	// Workers go first, so that old senders get new requests.
	for i := range roles {
		f.start(i, next)
		f.post()
		f.replicas[i+len(roles)].Terminate()
		f.start(i+len(roles), next)
		f.post()
		f.Until("an old sender meets the new field", func() bool { return f.count(refusals) > 0 })
	}
	f.Within(2*lab.Limit, time.Second, "the freeze ends", func() bool { return time.Now().After(thaw) })
	for i := range roles {
		frozen[i].Thaw()
	}
	f.place()
	for i := range roles {
		frozen[i].Terminate()
	}
	f.Within(10*time.Minute, time.Second, "all orders end", func() bool {
		if reason := f.Text(`SELECT min(attention) FROM leasehold.tool_operations`); reason != "null" {
			t.Fatalf("a call needs an operator: %s", reason)
		}
		return f.count(`leasehold.agent_runs WHERE finished_at IS NULL`) == 0
	})
	f.judge()
}

func (f *fixture) judge() {
	events := map[string][]string{}
	for _, line := range f.stripe.Log() {
		event, order, _ := strings.Cut(line, " ")
		events[order] = append(events[order], event)
	}
	for n := range f.orders {
		_, _, want := orderOf(n)
		got, shipped := strings.Join(events[fmt.Sprint(n)], " "), f.count(fmt.Sprintf(`shipments WHERE order_id = '%d'`, n))
		if got != want || shipped > 1 || (shipped == 1) != (want == "charged") {
			f.t.Errorf("order %d was %q and has %d shipments, want %q", n, got, shipped, want)
		}
	}
	for what, n := range map[string]int64{
		"orders":             f.count("orders"),
		"lost responses":     int64(f.stripe.Count("lost")),
		"throttled requests": int64(f.stripe.Count("throttled")),
		"lost leases":        f.count(`leasehold.lease_journal WHERE previous_owner IS NOT NULL`),
		"expired claims":     f.count(`leasehold.operation_journal WHERE kind = 'expire'`),
		"refused new fields": f.count(refusals),
	} {
		f.t.Logf("%s: %d", what, n)
		if n == 0 {
			f.t.Errorf("the test had no %s", what)
		}
	}
}
