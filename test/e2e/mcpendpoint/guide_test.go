//go:build release

package mcpendpoint_test

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

const guide = "../../../docs/guides/mcp-endpoint.md"

func TestReferenceNamesTheTestedVersions(t *testing.T) {
	t.Parallel()
	text := doctest.Read(t, "../../../docs/reference/mcp-endpoint.md")
	for _, name := range slices.Concat(packages(t), pythonPackages(t), []string{suite}) {
		isClient := !strings.HasPrefix(name, "zod@") && !strings.HasPrefix(name, "@ai-sdk/openai-compatible@")
		if isClient && !strings.Contains(text, "`"+name+"`") {
			t.Errorf("the reference does not name %s", name)
		}
	}
}

func TestDevServesTheGuideWithoutToken(t *testing.T) {
	t.Parallel()
	receiver := startReceiver(t)
	settings := doctest.Blocks(doctest.Read(t, guide), "yaml file=leasehold.yaml")[0]
	const service = "https://payments.example.com/refunds"
	if !strings.Contains(settings, service) {
		t.Fatalf("the guide's tool does not call %s", service)
	}
	w, dir, url := startDev(t, strings.ReplaceAll(settings, service, receiver.URL+"/effects"), "--set", "log.format=text")
	w.Leasehold(nil, "config", "validate", "--config", w.File(settings)).Must(t)
	followGuide(t, receiver, url, "")
	if log := doctest.Read(t, filepath.Join(dir, "worker.log")); !strings.Contains(log, " level=INFO ") {
		t.Errorf("the worker has not got --set log.format=text:\n%s", log)
	}
}

// startDev starts leasehold dev, and returns its folder and the endpoint that it prints.
func startDev(t *testing.T, settings string, args ...string) (w *lab.World, dir, url string) {
	t.Helper()
	w = labtest.New(t, &programs)
	free := httptest.NewServer(nil)
	free.Close()
	file := w.File(settings + fmt.Sprintf("console: {listen: %q}\n", free.Listener.Addr()))
	dir = t.TempDir()
	dev := w.StartOther("leasehold", append([]string{"dev", "--ephemeral", "--dir", dir, "--config", file, "--set", "database.dsn=postgres://127.0.0.1:1/none"}, args...)...)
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
	return w, dir, server.URL
}

// followGuide makes one refund with the guide's curl command and one with each example, each more than once.
func followGuide(t *testing.T, receiver *receiver, url, token string) {
	_, recipe, _ := strings.Cut(doctest.Read(t, guide), "## Call it over plain HTTP")
	environ := []string{
		"MCP_URL=" + url, "LEASEHOLD_TOKEN=" + token,
		"OPENAI_BASE_URL=" + startModel(t).BaseURL, "OPENAI_API_KEY=none", "OPENAI_DEFAULT_MODEL=scripted",
	}
	refundTwice := func(charge, interpreter, script string) func() string {
		refund := call{"payments_refund", arguments{Charge: charge, Amount: 900}}
		return func() string {
			var shown [2]string
			check(t, json.Unmarshal(output(t, environ, interpreter, script, encode([]call{refund, refund})), &shown))
			return shown[1]
		}
	}
	for charge, request := range map[string]func() string{
		"ch_1": func() string {
			var response struct {
				Result struct{ Content json.RawMessage }
			}
			check(t, json.Unmarshal(output(t, environ, "sh", "-c", doctest.Blocks(recipe, "sh")[0]), &response))
			return string(response.Result.Content)
		},
		"ch_2": refundTwice("ch_2", "node", install(t, example+"agent.mjs")),
		"ch_3": refundTwice("ch_3", python(t), example+"agent.py"),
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
