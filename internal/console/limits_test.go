//go:build ci

package console_test

import (
	"context"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/app/httpserver"
	"github.com/leasehold/leasehold/internal/testutil/listenertest"
)

// Limits apply to authenticated users too, because their browser is untrusted.
func TestSlowOrOversizedRequestsAreCutOff(t *testing.T) {
	t.Parallel()
	s := setup(t)
	server, err := httpserver.Listen(t.Context(), httpserver.Options{Name: "the console", Address: "127.0.0.1:0", Handler: s.console, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	listenertest.Hurry(server.HTTP)
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan error, 1)
	go func() { done <- server.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		select {
		case err := <-done:
			if err != nil {
				t.Error(err)
			}
		case <-time.After(20 * time.Second):
			t.Error("the server does not end")
		}
	})
	listenertest.CutsOff(t, listenertest.Listener{
		Address: server.Address(), Get: "/static/console.css", Post: "/decide",
		Header: http.Header{"Cookie": {"person=otto"}, "Content-Type": {"application/x-www-form-urlencoded"}, "Sec-Fetch-Site": {"same-origin"}},
	})
}
