//go:build suite || compat

package clients

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"
)

// lossyProxy forwards every request, but drops the first response to each distinct write.
func lossyProxy(t *testing.T, target string) string {
	to, err := url.Parse(target)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(to)
	proxy.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	var seen sync.Map
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if _, repeated := seen.LoadOrStore(r.URL.Path+string(body), true); r.Method == http.MethodPost && !repeated {
			proxy.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// faultyServer has the fault that the task id names.
func faultyServer(t *testing.T) string {
	mux := http.NewServeMux()
	mux.HandleFunc("/api/v1/tasks/{fault}/", func(w http.ResponseWriter, r *http.Request) {
		switch r.PathValue("fault") {
		case "down":
			w.WriteHeader(http.StatusServiceUnavailable)
		case "moved":
			http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
		case "page":
			fmt.Fprint(w, "<html>Sign in</html>")
		case "newer":
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, `{"status": "superseded"}`)
		case "cut":
			w.Header().Set("Content-Type", "text/event-stream")
			text := ": keep-alive\n\ndata: {\"id\": \"1+\", \"type\": \"text\", \"text\": \"ü\u0085\"}\n\ndata: {\"id\": \"2"
			if r.FormValue("cursor") == "1+" {
				text = "data: {\"id\": \"2\", \"type\": \"end\"}\n\n"
			}
			for i := range len(text) {
				fmt.Fprint(w, text[i:i+1])
				_ = http.NewResponseController(w).Flush() // the client may have left
			}
		}
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}

// downServer closes every connection without a response.
func downServer(t *testing.T) string {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	t.Cleanup(server.Close)
	return server.URL
}
