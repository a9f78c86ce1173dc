package ticket_test

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"
)

// faultyDesk is a desk server that injects faults.
type faultyDesk struct {
	address string
	closed  chan struct{}

	mu      sync.Mutex // guards all below
	order   toolstest.Order
	now     time.Duration
	tickets map[string]*entry
}

// entry is the desk's state for one name.
type entry struct {
	id, digest        string
	busy              bool
	due, visible      time.Duration
	arrivals, effects int
}

var _ toolstest.Remote = (*faultyDesk)(nil)

func newFaultyDesk(t testing.TB) *faultyDesk {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	d := &faultyDesk{address: listener.Addr().String(), closed: make(chan struct{}), tickets: map[string]*entry{}}
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return // closed below
			}
			serving.Go(func() { defer conn.Close(); d.serve(conn) })
		}
	})
	t.Cleanup(func() { close(d.closed); _ = listener.Close(); serving.Wait() })
	return d
}

// Arm implements toolstest.Remote.
func (d *faultyDesk) Arm(o toolstest.Order) bool {
	if d.Excuse(o.Fault) != "" {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.order = o
	return true
}

// Excuse implements toolstest.Excuser.
func (d *faultyDesk) Excuse(f toolstest.Fault) string {
	switch f {
	case toolstest.Redirect:
		return "a desk does not redirect"
	case toolstest.ThrottleDate:
		return "a desk names seconds, not dates"
	}
	return ""
}

// Advance implements toolstest.Remote.
func (d *faultyDesk) Advance(by time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.now += by
	for _, e := range d.tickets {
		if e.busy && e.due <= d.now {
			d.open(e, e.digest)
		}
	}
}

// Arrivals implements toolstest.Remote.
func (d *faultyDesk) Arrivals(id protocol.OperationID) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.at(string(id)).arrivals
}

// Effects implements toolstest.Remote.
func (d *faultyDesk) Effects(id protocol.OperationID) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.at(string(id)).effects
}

// at returns the entry of a name; mu is held.
func (d *faultyDesk) at(name string) *entry {
	e := d.tickets[name]
	if e == nil {
		e = &entry{}
		d.tickets[name] = e
	}
	return e
}

// open creates a ticket. mu must be held.
func (d *faultyDesk) open(e *entry, digest string) {
	e.id, e.digest, e.busy = fmt.Sprintf("T-%d", len(d.tickets)), digest, false
	e.effects++
}

func (d *faultyDesk) serve(conn net.Conn) {
	line, err := bufio.NewReader(conn).ReadString('\n')
	words := strings.SplitN(strings.TrimSuffix(line, "\n"), " ", 4)
	if err != nil || len(words) < 2 {
		return
	}
	d.mu.Lock()
	answer, struck := d.answer(words)
	d.mu.Unlock()
	_, _ = fmt.Fprint(conn, answer) // an empty response drops the connection
	if struck.Fault == toolstest.SlowCommit {
		struck.Struck()
		<-d.closed // never respond
	}
}

// answer returns the desk's response and the fault that it applied. mu must be held.
func (d *faultyDesk) answer(words []string) (string, toolstest.Order) {
	e := d.at(words[1])
	if words[0] == "FIND" {
		switch {
		case e.busy:
			return "BUSY\n", toolstest.Order{}
		case e.id == "" || d.now < e.visible:
			return "NONE\n", toolstest.Order{}
		}
		return fmt.Sprintf("DONE %s %s\n", e.id, e.digest), toolstest.Order{}
	}
	e.arrivals++
	order := d.order
	d.order = toolstest.Order{}
	digest, request := words[2], words[3]
	switch order.Fault {
	case toolstest.CloseBeforeReading:
		return "", order
	case toolstest.DropAfterCommit, toolstest.LaggingQuery:
		d.open(e, digest)
		e.visible = d.now + order.For
		return "", order
	case toolstest.CachedError:
		d.open(e, digest)
		return "ERROR broken after the effect\n", order
	case toolstest.TruncatedAnswer:
		d.open(e, digest)
		return "DONE " + e.id, order
	case toolstest.InProgress:
		e.busy, e.due, e.digest = true, d.now+order.For, digest
		return "BUSY\n", order
	case toolstest.SlowCommit:
		e.busy, e.due, e.digest = true, d.now+order.For, digest
		return "", order
	case toolstest.ThrottleSeconds:
		return fmt.Sprintf("LATER %d\n", int(order.For.Seconds())), order
	case toolstest.ForeignOwner:
		e.id, e.digest = "T-foreign", "somebody-elses"
	case toolstest.Redirect, toolstest.ThrottleDate: // not armed
	}
	switch {
	case e.busy:
		return "BUSY\n", order
	case e.id != "":
		return fmt.Sprintf("TAKEN %s %s\n", e.id, e.digest), order
	case request == "{}":
		return "NO a ticket needs a title\n", order
	}
	d.open(e, digest)
	return fmt.Sprintf("DONE %s %s\n", e.id, e.digest), order
}
