package sendonce_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

func TestHTTPClientSendsEachWriteOnce(t *testing.T) {
	t.Parallel()
	for _, major := range []int{1, 2} {
		t.Run(fmt.Sprint("HTTP", major), func(t *testing.T) {
			t.Parallel()
			var arrivals atomic.Int32
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				arrivals.Add(1)
				body, _ := io.ReadAll(r.Body)
				switch r.URL.Path {
				case "/lost":
					panic(http.ErrAbortHandler)
				case "/moved":
					http.Redirect(w, r, "/", http.StatusTemporaryRedirect)
				default:
					fmt.Fprintf(w, "%d %s %s %s", r.ProtoMajor, r.Host, body, r.RemoteAddr)
				}
			}))
			server.Config.Protocols = new(http.Protocols)
			server.Config.Protocols.SetHTTP1(true)
			server.Config.Protocols.SetUnencryptedHTTP2(true)
			server.Start()
			defer server.Close()
			sender := sendonce.New(sendonce.Options{HTTP2: major == 2, Idle: time.Minute, MaxAnswer: 1})
			defer sender.Close()
			send := func(method, path string, wantArrivals int32) (string, error) {
				t.Helper()
				req, _ := http.NewRequestWithContext(t.Context(), method, server.URL+path, strings.NewReader("cents"))
				req.Host = "shop"
				req.Header.Set("Idempotency-Key", "k")
				resp, err := sender.HTTPClient().Do(req)
				if n := arrivals.Swap(0); n != wantArrivals {
					t.Errorf("%s %s arrived %d times, want %d", method, path, n, wantArrivals)
				}
				if err != nil {
					return "", err
				}
				defer resp.Body.Close()
				body, err := io.ReadAll(resp.Body)
				return fmt.Sprint(resp.StatusCode, " ", string(body)), err
			}

			first, err := send(http.MethodPost, "/", 1)
			if second, _ := send(http.MethodPost, "/", 1); !strings.HasPrefix(first, fmt.Sprint("200 ", major, " shop cents")) || second != first {
				t.Errorf("two requests on one connection got %q (%v) and %q", first, err, second)
			}
			if _, err := send(http.MethodPost, "/lost", 1); err == nil || errors.Is(err, sendonce.ErrNotSent) {
				t.Errorf("a lost response gives %v", err)
			}
			if got, err := send(http.MethodPost, "/moved", 1); !strings.HasPrefix(got, "307") {
				t.Errorf("a write's redirect gives %q, %v", got, err)
			}
			if got, err := send(http.MethodGet, "/moved", 2); !strings.HasPrefix(got, "200") {
				t.Errorf("a read's redirect gives %q, %v", got, err)
			}
			sender.Close()
			server.Close()
			if _, err := send(http.MethodPost, "/", 0); !errors.Is(err, sendonce.ErrNotSent) {
				t.Errorf("a refused connection gives %v", err)
			}
		})
	}
}
