package control

import (
	"sync"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// maxCheckedInputs bounds checkedInputs to a few megabytes.
const maxCheckedInputs = 50_000

// checkedInput is a cache key. It records that a run's input names only tools in a submitter's list of
// allowed tools. That stays true, because the input never changes.
type checkedInput struct {
	run   protocol.RunID
	tools access.Names
}

// checkedInputs saves a repeated long poll from reading its run's input again.
type checkedInputs struct {
	mu    sync.Mutex
	known map[checkedInput]bool // guarded by mu
}

func (c *checkedInputs) has(key checkedInput) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.known[key]
}

func (c *checkedInputs) add(key checkedInput) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.known == nil || len(c.known) >= maxCheckedInputs {
		c.known = map[checkedInput]bool{}
	}
	c.known[key] = true
}
