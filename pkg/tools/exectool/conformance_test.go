//go:build ci

package exectool_test

import (
	"net/http"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/exectool"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"
)

// The script is a typical API wrapper. It passes the operation ID as the idempotency key, reads the
// response, and reports unknown when it cannot tell the outcome.
func TestScriptsConform(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("curl"); err != nil {
		t.Fatalf("the scripts call curl (.ci/setup.sh test installs it): %v", err)
	}
	script, err := os.ReadFile("testdata/api.sh")
	if err != nil {
		t.Fatal(err)
	}
	day := 24 * time.Hour
	for _, c := range []struct {
		file, title string
		promise     exectool.Promise
		query       bool
		dialect     toolstest.Dialect
	}{
		{
			"key", "a script over an API with keys, which can be asked",
			exectool.Promise{Class: "idempotency_key", Retention: day, RejectsMismatch: true},
			true,
			toolstest.Dialect{Retention: day, Compares: true},
		},
		{
			"query", "a script whose effects can be found by operation id",
			exectool.Promise{Class: "operation_query", Settle: 5 * time.Second},
			true,
			toolstest.Dialect{Recognises: toolstest.NotAtAll, List: func(w http.ResponseWriter, all []toolstest.Effect) {
				list := []map[string]string{}
				for _, e := range all {
					list = append(list, map[string]string{"operation_id": e.Name, "remote_id": e.ID})
				}
				toolstest.Answer(w, http.StatusOK, list)
			}},
		},
		{
			"none", "a script without a promise",
			exectool.Promise{Class: "none"},
			false,
			toolstest.Dialect{Recognises: toolstest.NotAtAll},
		},
	} {
		t.Run(c.file, func(t *testing.T) {
			t.Parallel()
			m := toolstest.Run(t, toolstest.Suite{Evidence: true, Optional: toolstest.OptionalFaults(), Start: func(t testing.TB) (toolstest.Remote, tools.Tool) {
				remote := toolstest.NewHTTP(t, c.dialect)
				cfg := exectool.Factory().Config().(*exectool.Config)
				cfg.Command = []string{"/bin/sh", "-c", string(script)}
				if c.query {
					cfg.Query = cfg.Command
				}
				if c.dialect.List != nil {
					cfg.List = cfg.Command
				}
				cfg.Env = []exectool.Variable{{Name: "API", Value: remote.URL}}
				cfg.Capabilities = c.promise
				cfg.Capabilities.MaxRequest = 30 * time.Second
				cfg.Grace, cfg.RemoteID = 200*time.Millisecond, "/id"
				adapter, caps, err := exectool.Factory().New("kit", cfg, tools.Deps{})
				if err != nil {
					t.Fatal(err)
				}
				return remote, tools.Tool{Name: "kit", Kind: exectool.Kind, Adapter: adapter, Capabilities: caps, Slots: 1}
			}})
			toolstest.Golden(t, m, "testdata/conformance/"+c.file+".txt", c.title, *update)
		})
	}
}
