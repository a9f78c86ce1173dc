//go:build compat

package compat_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/test/lab"
)

// cartRequest is a request to the task "cart" of shop7. Each adds another power of two, so a total shows which were handled.
type cartRequest struct {
	key, item string
	wantTotal int
}

var (
	answeredRequests = []cartRequest{{"first", `{"cents": 1}`, 1}, {"second", `{"cents": 2}`, 3}}
	// The workflow has received the first of these, and waits before its reply. The others are buffered.
	openRequests = []cartRequest{{"received", `{"cents": 4, "held": true}`, 7}, {"buffered", `{"cents": 8}`, 15}, {"last", `{"cents": 16}`, 31}}
)

func TestRequestsGetTheirOwnRepliesAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	forEachReleaseSinceProtocol(t, 7, testRequestsGetTheirOwnReplies)
}

func testRequestsGetTheirOwnReplies(t *testing.T, release *tree) {
	s := newShopSite(t, release, shop7, "")
	// The release's clients keep waiting through the upgrade, so both consoles have one address.
	const listen = `console: {listen: "`
	writeFile(t, s.old.config, strings.Replace(readFile(t, s.old.config), listen+"127.0.0.1:0", listen+wiretest.ReserveAddress(t), 1))
	worker, api := s.startShop(s.old, "worker"), s.old.startConsole()
	send := func(r cartRequest) *lab.Process {
		return s.old.StartCommand("request "+r.key, nil, s.old.Program(shop7), "add", api.url, token, r.key, r.item).MayEnd()
	}
	s.old.create("cart", "cart", "0")
	for _, r := range answeredRequests {
		r.checkPrinted(t, send(r))
	}
	var waiting []*lab.Process
	for _, r := range openRequests {
		waiting = append(waiting, send(r))
		s.old.poll(fmt.Sprintf("the request %s is stored", r.key), func() bool {
			return s.old.Number(`SELECT count(*) FROM leasehold.run_events WHERE task_id = 'cart' AND key = $1`, r.key) > 0
		})
	}
	s.old.awaitWaiting("cart", "proceed")
	stop(t, worker, api.process)

	s.new.migrate()
	s.startShop(s.new, "worker")
	api = s.new.startConsole()
	s.new.signal("cart", "proceed", `"go"`)
	for i, r := range openRequests {
		r.checkPrinted(t, waiting[i])
	}
	for _, r := range slices.Concat(answeredRequests, openRequests) {
		r.checkPrinted(t, send(r))
		api.checkReply(r)
	}
	api.checkReply(cartRequest{"new", `{"cents": 32}`, 63}) // no repeat was handled
	s.new.cli("doctor")
}

// checkPrinted waits until `shop7 add` has exited, and checks the reply that it got.
func (r cartRequest) checkPrinted(t *testing.T, sender *lab.Process) {
	t.Helper()
	code := sender.Wait()
	if got, want := strings.Join(sender.Log(), "\n"), fmt.Sprint("total ", r.wantTotal); code != 0 || got != want {
		t.Errorf("request %s: the released client exits with %d and prints %q, want %q", r.key, code, got, want)
	}
}

// checkReply sends a request with the working tree's client.
func (c console) checkReply(r cartRequest) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), lab.Limit)
	defer cancel()
	total, err := client.Request[int](ctx, c.Client, client.Signal{TaskID: "cart", Name: "add", Key: r.key, Data: json.RawMessage(r.item)})
	if err != nil || total != r.wantTotal {
		c.t.Fatalf("request %s: the reply is %d (%v), want %d", r.key, total, err, r.wantTotal)
	}
}
