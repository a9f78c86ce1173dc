package sendonce

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"
)

func TestBusyConnectionIsReplacedWhenItIsOld(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(server.Close)
	c := New(Options{Idle: time.Hour, Connect: time.Minute})
	t.Cleanup(c.Close)
	busy, err := c.connect(t.Context(), &url.URL{Scheme: "http", Host: server.Listener.Addr().String()}, nil)
	if err != nil {
		t.Fatal(err)
	}
	busy.opened = busy.opened.Add(-maxAge)
	c.pool.put(busy)
	if c.pool.take(busy.key) != nil {
		t.Error("it is reused, so steady calls would never follow the host to a new address")
	}
}

// A process that wakes from a freeze may send before its timers have fired.
func TestOverdueConnectionIsNotReusedBeforeItsTimerFires(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(server.Close)
	c := New(Options{Idle: time.Hour, Connect: time.Minute})
	t.Cleanup(c.Close)
	idle, err := c.connect(t.Context(), &url.URL{Scheme: "http", Host: server.Listener.Addr().String()}, nil)
	if err != nil {
		t.Fatal(err)
	}
	c.pool.put(idle)
	if c.pool.take(idle.key) != idle {
		t.Fatal("a fresh connection is not reused")
	}
	c.pool.put(idle)
	idle.idleSince = time.Now().Add(-2 * time.Hour)
	if c.pool.take(idle.key) != nil {
		t.Error("an overdue connection is reused")
	}
}
