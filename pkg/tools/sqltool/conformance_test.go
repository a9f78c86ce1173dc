//go:build ci

package sqltool_test

import (
	"flag"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/sqltool"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"
)

var update = flag.Bool("update", false, "write testdata/conformance")

func TestSQLToolConforms(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	both := newServers(t)
	m := toolstest.Run(t, toolstest.Suite{Evidence: true, Optional: toolstest.OptionalFaults(), Start: func(t testing.TB) (toolstest.Remote, tools.Tool) {
		r := both.remote(t)
		path := filepath.Join(t.TempDir(), "dsn")
		if err := os.WriteFile(path, []byte(r.dsn), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg := sqltool.Factory().Config().(*sqltool.Config)
		cfg.DSN.ValueFile, cfg.Statement, cfg.RemoteID = path, `SELECT act(@operation_id)`, "/id"
		cfg.Timeout, cfg.Capabilities.MaxRequest = time.Second, 2*time.Second
		cfg.SynchronousCommit = "local"
		adapter, caps, err := sqltool.Factory().New("kit", cfg, tools.Deps{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = adapter.(io.Closer).Close() })
		return r, tools.Tool{Name: "kit", Kind: sqltool.Kind, Adapter: adapter, Capabilities: caps, Slots: 1}
	}})
	toolstest.Golden(t, m, "testdata/conformance/statement.txt", "a statement with its record", *update)
}
