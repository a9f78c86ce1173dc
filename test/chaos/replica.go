package main

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/test/lab"
)

// leaseTTL is the lease of the lab's settings, and their claims last as long.
const leaseTTL = 2 * time.Second

// replica is one place in a deployment: a process, its path to the database, and
// its wall clock. When the process ends, another one takes its place.
type replica struct {
	world   *lab.World
	program string
	name    string
	proxy   *lab.Proxy
	clock   *lab.WallClock

	mu       sync.Mutex // guards all below
	process  *lab.Process
	frozen   *lab.Process // the last one that was stopped and not let go on
	all      []*lab.Process
	due      time.Time // when the place is filled again, once it is empty
	restarts int       // processes that ended without having been told to
	told     bool

	// release selects one of two versions of the workflow code.
	release atomic.Int64
}

// cast is the deployment.
type cast struct {
	replicas []*replica
	byRole   map[string][]*replica
}

// newCast starts workers, dispatchers and reconcilers.
func newCast(w *lab.World, db *database, counts map[string]int) *cast {
	c := &cast{byRole: map[string][]*replica{}}
	for _, program := range []string{"worker", "dispatcher", "reconciler"} {
		for i := range counts[program] {
			r := &replica{
				world: w, program: program, name: fmt.Sprintf("%s-%d", program, i+1),
				proxy: lab.NewProxy(w.T, db.DSN("superuser")), clock: lab.NewWallClock(w),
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
func (c *cast) deploy() {
	workers := c.byRole["worker"]
	last := workers[len(workers)-1]
	last.release.Add(1)
	last.end((*lab.Process).Terminate, 0)
}

// pick draws one replica of a role; of any for "".
func (c *cast) pick(role string, whom uint32) *replica {
	list := c.replicas
	if role != "" {
		list = c.byRole[role]
	}
	return list[int(whom)%len(list)]
}

// awake draws one that is not stopped, if there is one. A process that is killed while it
// is stopped never wakes up late, and that is what it was stopped for.
func (c *cast) awake(role string, whom uint32) *replica {
	for i := range c.byRole[role] {
		if r := c.pick(role, whom+uint32(i)); !r.stopped() {
			return r
		}
	}
	return c.pick(role, whom)
}

func (r *replica) stopped() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.frozen == r.process
}

func (r *replica) start(db *database) {
	program := r.program
	if program == "worker" {
		program = "errands"
	}
	p := r.world.Start(program, lab.Named(r.name), lab.Through(r.proxy.Through(db.DSN(r.program))), lab.WithClock(r.clock),
		lab.Set("log.level", "info"), lab.Set("database.connect_timeout", "2s"), lab.Env(fmt.Sprint("CHAOS_RELEASE=", r.release.Load()%2)))
	// It may give up while the database is away, as in a cluster, where it is
	// started again.
	p.MayEnd()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.process, r.told = p, false
	r.all = append(r.all, p)
}

// end tells the process to end and leaves the place empty for a while.
func (r *replica) end(how func(*lab.Process), empty time.Duration) {
	r.mu.Lock()
	p := r.process
	r.told, r.due = true, time.Now().Add(empty)
	r.mu.Unlock()
	how(p)
}

// freeze stops the process, and returns what lets this one go on.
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

// refill starts another process if the place has been empty for long enough.
func (r *replica) refill(db *database) {
	r.mu.Lock()
	empty := r.process.Gone() && !time.Now().Before(r.due)
	if empty && !r.told {
		r.restarts++
	}
	r.mu.Unlock()
	if empty {
		r.start(db)
	}
}

// supervise replaces processes that have ended, until stop is closed.
func (c *cast) supervise(db *database, stop <-chan struct{}) {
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

// processes are all that ever were.
func (c *cast) processes() []*lab.Process {
	var out []*lab.Process
	for _, r := range c.replicas {
		r.mu.Lock()
		out = append(out, r.all...)
		r.mu.Unlock()
	}
	return out
}

// count is how often a log record was written that holds all the words.
func (c *cast) count(words ...string) int {
	n := 0
	for _, p := range c.processes() {
		n += p.Count(words...)
	}
	return n
}

// staleWrites counts the refused writes of owners whose runs had been taken over, and
// may have ended since.
func (c *cast) staleWrites(takeovers []takeover) int {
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

// ended counts the processes that ended without having been told to.
func (c *cast) ended() int {
	n := 0
	for _, r := range c.replicas {
		r.mu.Lock()
		n += r.restarts
		r.mu.Unlock()
	}
	return n
}

// draw is a source of numbers that belongs to one part of the program.
func draw(seed, part uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, part<<32)) }
