package access

import (
	"crypto/sha256"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// throttle limits login attempts per address, and per address and user. It has no limit per user
// alone, which would let an attacker lock a user out.
type throttle struct {
	mu    sync.Mutex // guards tries
	tries map[throttleKey]*rate.Limiter
}

// throttleKey has a fixed size, however long a submitted name is.
type throttleKey struct {
	network netip.Addr
	user    [sha256.Size]byte // zero for the limit of the whole network
}

func userKey(remote netip.Addr, user string) throttleKey {
	return throttleKey{network(remote), sha256.Sum256([]byte(user))}
}

const (
	triesByUser      = 5
	triesByAddress   = 30
	everyByUser      = 10 * time.Second
	everyByAddress   = time.Second
	maxTriesRemember = 10_000
)

// allow records an attempt and reports whether it is within the limits.
func (t *throttle) allow(remote netip.Addr, user string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.tries) > maxTriesRemember {
		t.forget()
	}
	// Check the address first, so that a throttled client cannot fill t.tries by trying many user names.
	return t.limiter(throttleKey{network: network(remote)}, everyByAddress, triesByAddress).Allow() &&
		t.limiter(userKey(remote, user), everyByUser, triesByUser).Allow()
}

func (t *throttle) limiter(key throttleKey, every time.Duration, burst int) *rate.Limiter {
	if t.tries == nil {
		t.tries = map[throttleKey]*rate.Limiter{}
	}
	l := t.tries[key]
	if l == nil {
		l = rate.NewLimiter(rate.Every(every), burst)
		t.tries[key] = l
	}
	return l
}

// forget drops idle entries. If too many remain, it drops all.
func (t *throttle) forget() {
	for key, l := range t.tries {
		if l.Tokens() >= float64(l.Burst()) {
			delete(t.tries, key)
		}
	}
	if len(t.tries) > maxTriesRemember {
		clear(t.tries)
	}
}

// succeeded resets a user's failed attempts.
func (t *throttle) succeeded(remote netip.Addr, user string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.tries, userKey(remote, user))
}

// network returns an IPv4 address unchanged, and for IPv6 the /64, which one customer controls.
func network(ip netip.Addr) netip.Addr {
	if ip.Is6() {
		return netip.PrefixFrom(ip, 64).Masked().Addr()
	}
	return ip
}

func isLoopback(host string) bool {
	if host == "localhost" {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}
