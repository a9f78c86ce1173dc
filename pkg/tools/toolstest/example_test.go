package toolstest_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"
)

// This is the body of a conformance test for one configured tool. Start is called for each
// scenario. For a remote service that does not use HTTP, see examples/customadapter.
func ExampleRun() {
	_ = func(t *testing.T) {
		toolstest.Run(t, toolstest.Suite{Start: func(t testing.TB) (toolstest.Remote, tools.Tool) {
			remote := toolstest.NewHTTP(t, toolstest.Dialect{Retention: 24 * time.Hour})
			settings := httptool.Factory().Config().(*httptool.Config)
			settings.URL = remote.URL + "/effects"
			adapter, capabilities, err := httptool.Factory().New("crm.note", settings, tools.Deps{})
			if err != nil {
				t.Fatal(err)
			}
			return remote, tools.Tool{Name: "crm.note", Adapter: adapter, Capabilities: capabilities, Slots: 1}
		}})
	}
}
