package mcpendpoint_test

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

const guide = "../../../docs/guides/mcp-endpoint.md"

func TestGuideNamesTheTestedVersions(t *testing.T) {
	t.Parallel()
	text := doctest.Read(t, guide)
	for _, name := range packages(t) {
		isClient := !strings.HasPrefix(name, "zod@") && !strings.HasPrefix(name, "@ai-sdk/openai-compatible@")
		if isClient && !strings.Contains(text, "`"+name+"`") {
			t.Errorf("the guide does not name %s", name)
		}
	}
}

func TestDevServesTheGuideWithoutToken(t *testing.T) {
	t.Parallel()
	w, receiver := labtest.New(t, &programs), startReceiver(t)
	settings := doctest.Blocks(doctest.Read(t, guide), "yaml file=leasehold.yaml")[0]
	w.Leasehold(nil, "config", "validate", "--config", w.File(settings)).Must(t)

	const service = "https://payments.example.com/refunds"
	if !strings.Contains(settings, service) {
		t.Fatalf("the guide's tool does not call %s", service)
	}
	free := httptest.NewServer(nil)
	free.Close()
	file := w.File(strings.ReplaceAll(settings, service, receiver.URL+"/effects") + fmt.Sprintf("console: {listen: %q}\n", free.Listener.Addr()))
	dir := t.TempDir()
	dev := w.StartOther("leasehold", "dev", "--ephemeral", "--dir", dir, "--config", file, "--set", "log.format=text", "--set", "database.dsn=postgres://127.0.0.1:1/none")
	t.Cleanup(func() {
		dev.Terminate() // SIGKILL would leave its PostgreSQL behind
		dev.Wait()
	})
	dev.AwaitLog("Ctrl-C")
	w.Until("the console listens", func() bool { return strings.Contains(doctest.Read(t, filepath.Join(dir, "console.log")), "Console ") })
	var snippet struct {
		MCPServers map[string]struct{ Type, URL string }
	}
	check(t, json.Unmarshal([]byte(dev.AwaitLog(`\{"mcpServers".*`)), &snippet))
	server := snippet.MCPServers["leasehold"]
	if server.Type != "http" || dev.Count("MCP  ", server.URL+" ") != 1 {
		t.Fatalf("the snippet %+v does not match the printed URL", server)
	}
	followGuide(t, receiver, server.URL, "")
	if log := doctest.Read(t, filepath.Join(dir, "worker.log")); !strings.Contains(log, " level=INFO ") {
		t.Errorf("the worker has not got --set log.format=text:\n%s", log)
	}
}

// followGuide makes one refund with the guide's curl command and one with the example, each more than once.
func followGuide(t *testing.T, receiver *receiver, url, token string) {
	_, recipe, _ := strings.Cut(doctest.Read(t, guide), "## Plain HTTP")
	script := install(t, example+"agent.mjs")
	environ := []string{
		"MCP_URL=" + url, "LEASEHOLD_TOKEN=" + token,
		"OPENAI_BASE_URL=" + startModel(t).BaseURL, "OPENAI_API_KEY=none", "OPENAI_DEFAULT_MODEL=scripted",
	}
	refund := call{"payments_refund", arguments{Charge: "ch_2", Amount: 900}}
	for charge, request := range map[string]func() string{
		"ch_1": func() string {
			var response struct {
				Result struct{ Content json.RawMessage }
			}
			check(t, json.Unmarshal(output(t, environ, "sh", "-c", doctest.Blocks(recipe, "sh")[0]), &response))
			return string(response.Result.Content)
		},
		"ch_2": func() string {
			var shown [2]string
			check(t, json.Unmarshal(output(t, environ, "node", script, encode([]call{refund, refund})), &shown))
			return shown[1]
		},
	} {
		var r reply
		lab.Until(t, "the refund of "+charge+" is repeated", func() bool {
			r = parseReply(request())
			return !r.isTransient() && (r.Replayed || r.Status != "succeeded" || receiver.effects(charge) != 1)
		})
		if n := receiver.effects(charge); n != 1 || r.Status != "succeeded" || r.TimesDone != 1 {
			t.Errorf("%s has %d effects and the reply %s, want one success", charge, n, r.shown)
		}
	}
}
