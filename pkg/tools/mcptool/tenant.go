package mcptool

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/tools"
)

// The defaults of [Server.MaxSessions].
const (
	defaultMaxSessions  = 100
	defaultMaxProcesses = 16
)

// defaultTenant is the tenant whose session also serves requests without a tenant, such as listing the tools. An installation
// that names no tenants therefore has one session.
const defaultTenant = "default"

// slot holds the session of one tenant, or of all if the server does not separate them.
type slot struct {
	tenant string
	// secrets has the secret files whose values were passed in a stdio server's environment, so that a rotation can be
	// detected. An HTTP server needs none, because its headers are read for each request.
	secrets secret.Snapshot

	// Invariant: a slot is evicted only while users is 0, and after busyUntil.
	users     int       // guarded by shared.mu
	busyUntil time.Time // guarded by shared.mu; see keepUntil
	retired   bool      // guarded by shared.mu; a secret was rotated, so new calls get another slot

	lock    chan struct{} // guards session, and can be awaited with a context
	session *session      // guarded by lock
	closed  bool          // guarded by lock
}

// separatesTenants reports whether each tenant gets its own session.
func (s Server) separatesTenants() bool {
	return s.URL != "" || s.ProcessPerTenant == nil || *s.ProcessPerTenant
}

func (s Server) maxSessions() int {
	if s.URL != "" {
		return cmp.Or(s.MaxSessions, defaultMaxSessions)
	}
	return cmp.Or(s.MaxSessions, defaultMaxProcesses)
}

// tenantOf returns the tenant of the request's operation, or "" if it has no operation.
func tenantOf(req tools.Request) string {
	tenant, _, _ := strings.Cut(string(req.OperationID), "/")
	return tenant
}

// enter returns a tenant's slot, which is not evicted until the caller leaves it.
func (s *shared) enter(tenant string) (*slot, error) {
	if tenant == "" || !s.perTenant {
		tenant = defaultTenant
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, errClosed
	}
	i := slices.IndexFunc(s.slots, func(sl *slot) bool { return sl.tenant == tenant && !sl.retired })
	if i >= 0 && s.slots[i].secrets.Rotated() {
		s.slots[i].retired = true
	}
	if i < 0 || s.slots[i].retired {
		i = len(s.slots)
		s.slots = append(s.slots, s.newSlot(tenant))
	}
	sl := s.slots[i]
	sl.users++
	s.evict()
	return sl, nil
}

func (s *shared) newSlot(tenant string) *slot {
	sl := &slot{tenant: tenant, lock: make(chan struct{}, 1)}
	for _, p := range s.server.Env {
		if p.ValueFile != "" {
			sl.secrets.AddCurrent(p.ValueFile)
		}
	}
	return sl
}

func (s *shared) leave(sl *slot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sl.users--
	if i := slices.Index(s.slots, sl); i >= 0 {
		s.slots = append(slices.Delete(s.slots, i, i+1), sl)
	}
	s.evict()
}

// keepUntil prevents the eviction of sl until t, because its server may still be executing a call that has timed out.
// Ending the session could leave that call's effect half done.
func (s *shared) keepUntil(sl *slot, t time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.After(sl.busyUntil) {
		sl.busyUntil = t
	}
}

// evict closes the idle slots that are retired, and the least recently used idle slots above the
// limit. The caller holds mu.
func (s *shared) evict() {
	excess := -s.server.maxSessions()
	for _, sl := range s.slots {
		if sl.countsTowardLimit() {
			excess++
		}
	}
	s.slots = slices.DeleteFunc(s.slots, func(sl *slot) bool {
		idle := sl.users == 0 && time.Now().After(sl.busyUntil)
		surplus := excess > 0 && sl.countsTowardLimit()
		if !idle || !surplus && !sl.retired {
			return false
		}
		if surplus {
			excess--
		}
		s.ending.Go(sl.close)
		return true
	})
}

// countsTowardLimit reports whether the slot counts toward max_sessions. The default tenant's slot does not, because the
// periodic listing of tools uses that slot and would evict another tenant's session. The caller holds shared.mu.
func (sl *slot) countsTowardLimit() bool { return sl.tenant != defaultTenant && !sl.retired }

// close ends the slot's session, after any handshake in progress.
func (sl *slot) close() {
	sl.lock <- struct{}{}
	it := sl.session
	sl.session = nil
	sl.closed = true
	<-sl.lock
	if it != nil {
		_ = it.Close()
	}
}
