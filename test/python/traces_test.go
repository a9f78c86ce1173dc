//go:build suite

package python_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pythontest"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

func TestAppRunsInTheTraceOfItsRun(t *testing.T) {
	t.Parallel()
	collector := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(collector.Close)
	// The SDK has its own environment, so that the other tests show an app without it.
	sdk := pythontest.Venv(t, programs.Root, "test/python/testdata/traced-requirements.txt")
	packages, err := filepath.Glob(filepath.Join(sdk, "lib/python*/site-packages"))
	if err != nil {
		t.Fatal(err)
	}
	s := newEmptySite(t, labtest.New(t, &programs), venv(t), packages...)
	s.app = "traced:app"
	s.workflows = s.newServer("workflows")
	s.config = s.printEntries(s.app, "[{name: send, config: {capabilities: {class: operation_query}}}]") + s.workflows.settings("[traced]")
	s.Override(map[string]string{"tracing.endpoint": collector.URL})
	s.startAll()

	// The runs overlap in both processes. A submitter's trace is only linked from that of its run.
	submitted := store.NewTask{Workflow: "traced", TraceParent: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"}
	for _, run := range s.SubmitAll(submitted, store.NewTask{Workflow: "traced"}) {
		var traces map[string]string
		s.must(json.Unmarshal([]byte(s.result(run)), &traces))
		for _, part := range []string{"workflow", "step", "plain tool", "async tool", "lookup", "workflow after its calls"} {
			if want := strings.ReplaceAll(run.String(), "-", ""); traces[part] != want {
				t.Errorf("the %s ran in trace %q, want %s", part, traces[part], want)
			}
		}
	}
}
