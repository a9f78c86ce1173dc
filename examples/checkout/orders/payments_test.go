package orders

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"
)

// searchableStripe adds the search for payments to the kit's dialect.
func searchableStripe() toolstest.Dialect {
	d := toolstest.Stripe()
	d.Name = func(r *http.Request, _ []byte) string {
		_, searched, _ := strings.Cut(r.URL.Query().Get("query"), ":")
		return cmp.Or(strings.Trim(searched, "'"), r.Header.Get("Idempotency-Key"))
	}
	d.Created = func(w http.ResponseWriter, e toolstest.Effect) {
		fmt.Fprintf(w, `{"id": %q, "status": "succeeded"}`, e.ID)
	}
	d.Found = func(w http.ResponseWriter, e toolstest.Effect) {
		fmt.Fprintf(w, `{"data": [{"id": %q, "status": "succeeded"}]}`, e.ID)
	}
	d.Absent = func(w http.ResponseWriter) { fmt.Fprint(w, `{"data": []}`) }
	d.PendingState = `{"id": "pi_1", "status": "processing"}`
	return d
}

func TestChargeConforms(t *testing.T) {
	toolstest.Run(t, toolstest.Suite{
		Body:     []byte(`{"order": "7", "cents": 4900, "card": "pm_card_visa"}`),
		Other:    []byte(`{"order": "8", "cents": 100, "card": "pm_card_visa"}`),
		Evidence: true, Optional: toolstest.OptionalFaults(),
		Start: func(t testing.TB) (toolstest.Remote, tools.Tool) {
			t.Helper()
			remote := toolstest.NewHTTP(t, searchableStripe())
			useStripeAt(t, remote.URL)
			adapter, capabilities, err := charge.Factory().New(charge.Name, nil, tools.Deps{})
			if err != nil {
				t.Fatal(err)
			}
			return remote, tools.Tool{Name: charge.Name, Adapter: adapter, Capabilities: capabilities, Slots: 1}
		},
	})
}
