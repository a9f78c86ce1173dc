package console_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/app/httpserver"
	"github.com/leasehold/leasehold/internal/console"
)

// With DNS rebinding, another site's name resolves to 127.0.0.1 and counts as the same origin.
func TestAloneRequiresLoopbackHostAndPeer(t *testing.T) {
	t.Parallel()
	alone := console.Alone(access.Person{Name: "dev", Role: access.Admin})
	for _, c := range []struct {
		host, remote string
		want         bool
	}{
		{"127.0.0.1:8088", "127.0.0.1:50000", true},
		{"localhost:8088", "[::1]:50000", true},
		{"[::1]:8088", "[::1]:50000", true},
		{"evil.example:8088", "127.0.0.1:50000", false},
		{"localhost.evil.example", "127.0.0.1:50000", false},
		{"127.0.0.1:8088", "192.0.2.7:50000", false},
		{"127.0.0.1:8088", "", false},
		{"", "127.0.0.1:50000", false},
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
		r.Host, r.RemoteAddr = c.host, c.remote
		if _, got := alone(r); got != c.want {
			t.Errorf("host %q from %q: %t", c.host, c.remote, got)
		}
	}
	for address, want := range map[string]bool{"127.0.0.1:0": true, "localhost:1": true, "[::1]:1": true, ":8088": false, "0.0.0.0:1": false, "x": false} {
		if got := httpserver.IsLoopback(address); got != want {
			t.Errorf("%q: %t", address, got)
		}
	}
}

func TestServerServesUntilContextEnds(t *testing.T) {
	t.Parallel()
	s := setup(t)
	ctx, stop := context.WithTimeout(t.Context(), 30*time.Second)
	defer stop()
	server, err := httpserver.Listen(ctx, httpserver.Options{Name: "the console", Address: "127.0.0.1:0", Handler: s.console, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := httpserver.Listen(ctx, httpserver.Options{Name: "the console", Address: server.Address(), Handler: s.console, Logger: slog.New(slog.DiscardHandler)}); err == nil {
		t.Error("a port that is in use was taken")
	}
	done := make(chan error, 1)
	go func() { done <- server.Run(ctx) }()
	test := s.server.URL
	t.Cleanup(func() { s.server.URL = test })
	s.server.URL = "http://" + server.Address()
	if got := s.send("vera", "/inbox", "", nil); got.status != 200 {
		t.Errorf("%d", got.status)
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}
