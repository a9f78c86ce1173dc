//go:build ci

package docs_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// startGuideSite starts `leasehold dev` with a mock service and model, and returns the scenarios' environment.
func startGuideSite(t *testing.T) []string {
	t.Helper()
	environ := userEnviron(t)
	app := filepath.Join(programs.Folder(t, "guideapp"), "guideapp") // a build would leave time for another test to take the console's port
	model := modeltest.Start(guideModel)
	t.Cleanup(model.Close)
	service := t.TempDir()
	w := labtest.New(t, &programs)
	addresses := strings.NewReplacer("SERVICE", startGuideService(t, service), "MODEL", model.BaseURL, "CONSOLE", wiretest.ReserveAddress(t))
	config := w.File(addresses.Replace(doctest.Read(t, "testdata/site.yaml")))
	dir := t.TempDir()
	dev := w.StartOther("guideapp", "dev", "--ephemeral", "--dir", dir, "--config", config)
	t.Cleanup(func() {
		dev.Terminate() // SIGKILL would leave its PostgreSQL behind
		dev.Wait()
	})
	dev.AwaitLog("Ctrl-C")
	return append(environ, "LEASEHOLD_CONFIG="+filepath.Join(dir, "leasehold.yaml"), "SERVICE="+service, "USER=reader", "GUIDEAPP="+app)
}

// startGuideService serves every tool, and returns its URL. It responds with the status in the file
// dir/TOOL, or else with 200. It appends "TOOL REQUEST STATUS" to dir/calls.
func startGuideService(t *testing.T, dir string) string {
	t.Helper()
	calls, err := os.OpenFile(filepath.Join(dir, "calls"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { calls.Close() })
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tool := filepath.Base(r.URL.Path)
		text, _ := os.ReadFile(filepath.Join(dir, tool))
		status, err := strconv.Atoi(string(text))
		if err != nil {
			status = http.StatusOK
		}
		request, _ := io.ReadAll(r.Body)
		fmt.Fprintf(calls, "%s %s %d\n", tool, request, status)
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"id": "%s-1"}`, tool)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// guideModel makes the calls that the prompt stands for, and then quotes the last message.
func guideModel(r modeltest.Request) modeltest.Reply {
	lookUp := modeltest.Call("orders_get", `{}`)
	calls := map[string][]modeltest.ToolCall{
		"ask":     {lookUp, modeltest.Call("ask_user", `{"question": "Which card?"}`)},
		"look up": {lookUp, lookUp},
		"pay":     {modeltest.Call("pay", `{"for": "chat"}`)},
	}[r.Prompt()]
	if r.Turn() <= len(calls) {
		return modeltest.Calls(calls[r.Turn()-1])
	}
	return modeltest.Reply{Text: "I read: " + r.Last()}
}
