package main

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/test/lab"
)

// leaseTTL is the unit for the length of faults.
const leaseTTL = 2 * time.Second

// replica is one slot of the deployment, with its own database proxy and wall clock. When its
// process exits, a new one replaces it.
type replica struct {
	world   *lab.World
	program string
	name    string
	proxy   *lab.Proxy
	clock   *lab.WallClock
	// serviceURL is the address of the mixed tools' service.
	serviceURL string
	// index is the replica's position within its role.
	index int

	mu           sync.Mutex // guards all below
	process      *lab.Process
	frozen       *lab.Process // the most recently frozen process, until it is thawed
	all          []*lab.Process
	due          time.Time // earliest time to replace an exited process
	restarts     int       // processes that exited by themselves
	exitExpected bool

	// release selects one of two versions of the workflow code.
	release atomic.Int64
}

// fleet is all replicas.
type fleet struct {
	replicas []*replica
	byRole   map[string][]*replica
}

// newFleet starts the workers, dispatchers and reconcilers.
func newFleet(w *lab.World, db *database, counts map[string]int, serviceURL string) *fleet {
	c := &fleet{byRole: map[string][]*replica{}}
	for _, program := range []string{"worker", "dispatcher", "reconciler"} {
		for i := range counts[program] {
			r := &replica{
				world: w, program: program, name: fmt.Sprintf("%s-%d", program, i+1),
				proxy: lab.NewProxy(w.T, db.DSN("superuser")), clock: lab.NewWallClock(w), serviceURL: serviceURL, index: i,
			}
			r.release.Store(int64(i))
			r.start(db)
			c.replicas = append(c.replicas, r)
			c.byRole[program] = append(c.byRole[program], r)
		}
	}
	return c
}

// deploy restarts the last worker with the other release. The first two keep theirs, so that a
// blocked run always finds fitting code.
func (c *fleet) deploy() {
	workers := c.byRole["worker"]
	last := workers[len(workers)-1]
	last.release.Add(1)
	last.end((*lab.Process).Terminate, 0)
}

// pick selects a replica of a role, or of any role if role is empty.
func (c *fleet) pick(role string, target uint32) *replica {
	list := c.replicas
	if role != "" {
		list = c.byRole[role]
	}
	return list[int(target)%len(list)]
}

// awake is like pick, but prefers a replica that is not frozen. Killing a frozen process would
// prevent the late resumption that the freeze is meant to test.
func (c *fleet) awake(role string, target uint32) *replica {
	for i := range c.byRole[role] {
		if r := c.pick(role, target+uint32(i)); !r.stopped() {
			return r
		}
	}
	return c.pick(role, target)
}

func (r *replica) stopped() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.frozen == r.process
}

// nextVersion returns the entries for the replica's next process. Each restart changes them.
func (r *replica) nextVersion() mixedVersion {
	r.mu.Lock()
	defer r.mu.Unlock()
	return mixedVersions[(r.index+len(r.all))%len(mixedVersions)]
}

func (r *replica) start(db *database) {
	program := r.program
	if program == "worker" {
		program = "errands"
	}
	options := append(r.nextVersion().options(r.serviceURL), lab.Named(r.name), lab.Through(r.proxy.Through(db.DSN(r.program))), lab.WithClock(r.clock),
		lab.Set("log.level", "info"), lab.Set("database.connect_timeout", "2s"), lab.Env(fmt.Sprint("CHAOS_RELEASE=", r.release.Load()%2)))
	p := r.world.Start(program, options...)
	// The process may exit while the database is down. It is then restarted, as in a cluster.
	p.MayEnd()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.process, r.exitExpected = p, false
	r.all = append(r.all, p)
}

// end stops the process with how, and delays its replacement.
func (r *replica) end(how func(*lab.Process), empty time.Duration) {
	r.mu.Lock()
	p := r.process
	r.exitExpected, r.due = true, time.Now().Add(empty)
	r.mu.Unlock()
	how(p)
}

// freeze freezes the current process, and returns a function that thaws it.
func (r *replica) freeze() (thaw func()) {
	r.mu.Lock()
	p := r.process
	r.frozen = p
	r.mu.Unlock()
	p.Freeze()
	return func() {
		r.mu.Lock()
		if r.frozen == p {
			r.frozen = nil
		}
		r.mu.Unlock()
		p.Thaw()
	}
}

// refill replaces an exited process once its delay is over.
func (r *replica) refill(db *database) {
	r.mu.Lock()
	empty := r.process.Gone() && !time.Now().Before(r.due)
	if empty && !r.exitExpected {
		r.restarts++
	}
	r.mu.Unlock()
	if empty {
		r.start(db)
	}
}

// supervise replaces processes that have ended, until stop is closed.
func (c *fleet) supervise(db *database, stop <-chan struct{}) {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		for _, r := range c.replicas {
			r.refill(db)
		}
		select {
		case <-tick.C:
		case <-stop:
			return
		}
	}
}

// processes returns every process that was ever started.
func (c *fleet) processes() []*lab.Process {
	var out []*lab.Process
	for _, r := range c.replicas {
		r.mu.Lock()
		out = append(out, r.all...)
		r.mu.Unlock()
	}
	return out
}

// count returns the number of log lines that contain all the words.
func (c *fleet) count(words ...string) int {
	n := 0
	for _, p := range c.processes() {
		n += p.Count(words...)
	}
	return n
}

// staleWrites counts the refused writes of owners that lost a run to a takeover.
func (c *fleet) staleWrites(takeovers []takeover) int {
	late := make(map[any]bool, len(takeovers))
	for _, t := range takeovers {
		late[t.From] = true
	}
	n := 0
	for _, p := range c.processes() {
		for _, r := range p.Records("protected write refused") {
			if late[r["owner"]] {
				n++
			}
		}
	}
	return n
}

// ended counts the processes that exited by themselves.
func (c *fleet) ended() int {
	n := 0
	for _, r := range c.replicas {
		r.mu.Lock()
		n += r.restarts
		r.mu.Unlock()
	}
	return n
}

// newRand returns an independent random source for one part of the workload.
func newRand(seed, part uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, part<<32)) }
