package orders

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"

	"example.com/checkout/fakestripe"
)

func useStripeAt(t testing.TB, url string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, []byte("sk_test_fake\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("STRIPE_KEY_FILE", file)
	t.Setenv("STRIPE_URL", url)
}

func TestCheckout(t *testing.T) {
	for name, c := range map[string]struct {
		card, country, log string
		loseEvery          int
		ships              bool
	}{
		"shipped":       {card: "pm_card_visa", country: "DE", log: "charged 7", ships: true},
		"lost response": {card: "pm_card_visa", country: "DE", loseEvery: 1, log: "charged 7 lost throttled", ships: true},
		"declined":      {card: fakestripe.DeclinedCard, country: "DE", log: "declined 7"},
		"lost decline":  {card: fakestripe.DeclinedCard, country: "DE", loseEvery: 1, log: "declined 7 lost throttled"},
		"refunded":      {card: "pm_card_visa", country: "AQ", log: "charged 7 refunded 7"},
		"lost refund":   {card: "pm_card_visa", country: "AQ", loseEvery: 2, log: "charged 7 refunded 7 lost throttled"},
	} {
		t.Run(name, func(t *testing.T) {
			var log strings.Builder
			fake := httptest.NewServer(&fakestripe.Server{Log: &log, LoseEvery: c.loseEvery})
			defer fake.Close()
			useStripeAt(t, fake.URL)

			env := workflowtest.New(t)
			env.UseTools(Program().Tools...)
			workflowtest.Stub(env, ship.Name, func(s Shipment) (Parcel, error) { // the real one needs a database
				if s.Country != "DE" {
					return Parcel{}, functool.Reject("not served")
				}
				return Parcel{Number: 1}, nil
			})
			_, err := workflowtest.Run(env, checkout, Order{ID: "7", Cents: 4900, Card: c.card, Country: c.country})
			if got := strings.Join(strings.Fields(log.String()), " "); got != c.log || (err == nil) != c.ships {
				t.Errorf("Stripe's log is %q, want %q; error: %v", got, c.log, err)
			}
		})
	}
}
