package httpserver_test

import (
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/app/httpserver"
)

func TestEventsSendAKeepAliveOnlyAfterSilence(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := httptest.NewRecorder()
		events, err := httpserver.StartEvents(w, time.Second)
		if err != nil || events.Send("7", "turn", []byte("{}")) != nil {
			t.Fatal(err)
		}
		for range 20 {
			<-time.After(time.Second)
			if err := events.KeepAlive(); err != nil {
				t.Fatal(err)
			}
		}
		if got := w.Body.String(); got != "retry: 1000\n\nid: 7\nevent: turn\ndata: {}\n\n: keep-alive\n\n" {
			t.Errorf("%q", got)
		}
	})
}
