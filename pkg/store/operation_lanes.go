package store

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
)

// laneMarks remembers, for each tool, the lanes (see order/lane.sql) that claims have recently taken operations from. With
// it, successive claims serve tenants round robin and skip dead index entries.
//
// A lane is ordered by updated_at. A claim normally reads it only from laneMark.head minus slack. An operation whose
// commit took longer than slack can have an earlier updated_at, so an ordinary claim misses it. To find such
// operations, a claim periodically starts further back or reads the whole lane (see sweeps).
//
// While the database has many dead rows, it also returns a floor, which is such a bound for all lanes (order/floor.sql).
type laneMarks struct {
	mu     sync.Mutex // guards tools and serial
	tools  map[string]*toolMarks
	serial uint64 // counts the calls of served
}

type toolMarks struct {
	lanes []laneMark             // sorted by name
	swept [len(sweeps)]time.Time // by our clock
	floor pgtype.Timestamptz     // no prepared operation was older, by the database's clock
}

type laneMark struct {
	name       string
	head       time.Time // of the oldest operation that was still prepared, by the database's clock
	lastServed uint64    // the serial at which the lane was last served
	last       bool      // no lane of its priority was served later
}

const (
	// maxLanes bounds the lanes remembered for a tool. Each costs a claim one index probe.
	maxLanes = 8
	// maxLanesWithFloor replaces maxLanes while the tool has a floor. The floor saves reading the dead rows of the other lanes,
	// but a claim still passes their index entries, which soon costs more than a probe.
	maxLanesWithFloor = 32
	// priorityLen is the length of the priority at the start of a lane's name.
	priorityLen = 8
	// slack is how far before laneMark.head a claim starts to read, to find operations that committed late. At 10,000 operations
	// a second, the claim then passes 1,000 dead index entries.
	slack = 100 * time.Millisecond
)

// sweeps says how often a claim reads further back than usual, and how far, to find operations whose commit was very slow. The
// widest comes first. A slack of 0 reads the whole lane.
var sweeps = [2]struct{ every, slack time.Duration }{
	{10 * time.Second, 0},
	{500 * time.Millisecond, 5 * time.Second},
}

func newLaneMarks() *laneMarks { return &laneMarks{tools: make(map[string]*toolMarks)} }

// laneColumns holds the lane arguments of claim_operations.
type laneColumns struct {
	ends  []int32
	names []string
	since []time.Time
	last  []bool

	// These have one element for each tool.
	floors     []pgtype.Timestamptz
	wantFloors []bool
}

// appendTo adds the lanes of a tool to the arguments of a claim.
func (l *laneMarks) appendTo(c *laneColumns, tool string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var (
		floor     pgtype.Timestamptz
		wantFloor bool
	)
	if t := l.tools[tool]; t != nil {
		back := t.nextSlack(time.Now()) //nolint:forbidigo // ages, on our own clock
		if back == 0 {
			t.floor = pgtype.Timestamptz{}
		}
		// Only a sweep may raise the floor, so that it does not pass an operation that committed late.
		floor, wantFloor = pgtype.Timestamptz{Time: t.floor.Time.Add(-back), Valid: t.floor.Valid}, back != slack
		for _, m := range t.lanes {
			since := time.Unix(0, 0)
			if back > 0 {
				since = m.head.Add(-back)
			}
			c.names, c.since, c.last = append(c.names, m.name), append(c.since, since), append(c.last, m.last)
		}
	}
	c.ends = append(c.ends, int32(len(c.names)))
	c.floors, c.wantFloors = append(c.floors, floor), append(c.wantFloors, wantFloor)
}

// setFloor records the floor that a claim has returned.
func (l *laneMarks) setFloor(tool string, floor time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if t := l.tools[tool]; t != nil {
		t.floor = pgtype.Timestamptz{Time: floor, Valid: true}
	}
}

func (t *toolMarks) nextSlack(now time.Time) time.Duration {
	for i, s := range sweeps {
		if now.Sub(t.swept[i]) >= s.every {
			for ; i < len(sweeps); i++ { // a wider sweep includes the narrower ones
				t.swept[i] = now
			}
			return s.slack
		}
	}
	return slack
}

// served records that a claim has taken an operation from a lane. head is the updated_at of the lane's oldest prepared
// operation. It can be earlier than the stored laneMark.head, if the claim read further back than usual (see sweeps).
func (l *laneMarks) served(tool, lane string, head time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.tools[tool]
	if t == nil {
		t = &toolMarks{}
		l.tools[tool] = t
	}
	for i, m := range t.lanes {
		if strings.HasPrefix(m.name, lane[:min(priorityLen, len(lane))]) {
			t.lanes[i].last = false
		}
	}
	i, found := slices.BinarySearchFunc(t.lanes, lane, func(m laneMark, name string) int { return strings.Compare(m.name, name) })
	if !found {
		t.lanes = slices.Insert(t.lanes, i, laneMark{})
	}
	l.serial++
	t.lanes[i] = laneMark{name: lane, head: head, lastServed: l.serial, last: true}
	limit := maxLanes
	if t.floor.Valid {
		limit = maxLanesWithFloor
	}
	for len(t.lanes) > limit {
		t.evict()
	}
}

// evict forgets the least recently served lane. It avoids lanes with laneMark.last, because the round robin among tenants
// continues from those.
func (t *toolMarks) evict() {
	victim := 0
	for i, m := range t.lanes {
		if v := t.lanes[victim]; m.last == v.last && m.lastServed < v.lastServed || v.last && !m.last {
			victim = i
		}
	}
	t.lanes = slices.Delete(t.lanes, victim, victim+1)
}
