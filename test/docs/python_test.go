//go:build full

package docs_test

import (
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

// testCrawl runs the guide's second app against a server whose first response is an error.
const testCrawl = "```python file=test_crawl.py\n" + `import http.server, threading
from crawl import crawl, crawler

class Flaky(http.server.BaseHTTPRequestHandler):
    statuses = [503, 200, 200]
    def do_GET(self):
        self.send_response(self.statuses.pop(0))
        self.end_headers()
        self.wfile.write(self.path.encode())

def test_crawl(leasehold_env):
    server = http.server.HTTPServer(("127.0.0.1", 0), Flaky)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    leasehold_env.use(crawler.app, speed=100)
    urls = [f"http://127.0.0.1:{server.server_port}/{path}" for path in ("a", "bc")]
    assert leasehold_env.start(crawl, urls).result() == [2, 3]
` + "```\n```sh\npytest -q test_crawl.py\n```\n"

func TestPythonGuideRunsAsWritten(t *testing.T) {
	t.Parallel()
	guide := doctest.Read(t, "../../docs/guides/python.md")
	for _, name := range []string{"shop.py", "leasehold.yaml", "test_shop.py"} {
		if !strings.Contains(guide, "file="+name+"\n"+strings.TrimSpace(doctest.Read(t, "../../examples/python/"+name))+"\n```") {
			t.Errorf("the guide's %s differs from the example's", name)
		}
	}
	doctest.Run(t, guide+testCrawl, append(userEnviron(t), "PIP_COMPILE=false", "PYTHONDONTWRITEBYTECODE="))
}

// buildWheel packs $PROGRAM into a wheel, and sets WHEEL.
const buildWheel = "```sh\n" + `VERSION=1a2b3c-dirty "$LEASEHOLD/.ci/wheel.sh" "$PROGRAM" ` + runtime.GOOS + "_" + runtime.GOARCH + ` dist
WHEEL=$(echo dist/*.whl)` + "\n```\n"

func TestReadmeQuickStartRunsFromTheWheel(t *testing.T) {
	t.Parallel()
	const usedTheWheel = "```sh\ntest \"$(command -v leasehold)\" -ef venv/bin/leasehold\n```\n"
	program := filepath.Join(programs.Folder(t, "leasehold"), "leasehold")
	doctest.Run(t, buildWheel+doctest.Section(t, "../../README.md", "Quick start")+usedTheWheel,
		append(userEnviron(t), "PROGRAM="+program, "PIP_COMPILE=false"))
}
