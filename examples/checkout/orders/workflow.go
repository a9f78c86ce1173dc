// Package orders charges a card with Stripe, and books a shipment in the shop's database.
package orders

import (
	"context"

	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// Order is what a customer buys. Card is the id of a Stripe payment method.
type Order struct {
	ID      string `json:"id"`
	Cents   int64  `json:"cents"`
	Card    string `json:"card"`
	Country string `json:"country"`
}

// If the shipment is rejected, the run fails, and Leasehold refunds the charge.
var checkout = workflow.Define("checkout", func(ctx context.Context, run *workflow.Run, order Order) (Parcel, error) {
	payment, err := charge.Call(ctx, run, "pay", Charge{Order: order.ID, Cents: order.Cents, Card: order.Card})
	if err != nil {
		return Parcel{}, err
	}
	return ship.Call(ctx, run, "ship", Shipment{Order: order.ID, Payment: payment.ID, Country: order.Country})
})

// Program returns the code of all three roles.
func Program() runner.Program {
	p := runner.Builtins()
	p.Workflows = append(p.Workflows, checkout)
	p.Tools = append(p.Tools, charge.Factory(), refund.Factory(), ship.Factory())
	return p
}
