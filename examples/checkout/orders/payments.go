package orders

import (
	"context"
	"fmt"
	"time"

	"github.com/stripe/stripe-go/v85"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
)

// Charge asks for a payment in US dollars.
type Charge struct {
	Order string `json:"order"`
	Cents int64  `json:"cents"`
	Card  string `json:"card"`
}

// Payment is the result of a charge, and the request of its refund.
type Payment struct {
	ID string `json:"id"`
}

// Stripe remembers a key for a day. Its search can lag, so finding nothing proves nothing.
//
// OnCancel resends an unknown charge of a cancelled order, which would otherwise need an operator. If the first
// request never arrived, the card is then charged only to be refunded.
var keyed = functool.Options{Class: tools.ClassIdempotencyKey, Retention: 24 * time.Hour, OnCancel: tools.OnCancelComplete}

var (
	charge = functool.Define("charge", keyed, createPayment).WithQuery(findPayment).WithUndo(refund)
	refund = functool.Define("refund", keyed, createRefund).WithQuery(findRefund)
)

func createPayment(ctx context.Context, c Charge) (Payment, error) {
	api, err := stripeClient(ctx)
	if err != nil {
		return Payment{}, err
	}
	key := functool.IdempotencyKey(ctx)
	intent, err := api.V1PaymentIntents.Create(ctx, &stripe.PaymentIntentCreateParams{
		Params:   stripe.Params{IdempotencyKey: &key},
		Metadata: map[string]string{"order": c.Order, "operation": key}, // for the lookup
		Amount:   &c.Cents, Currency: new("usd"), PaymentMethod: &c.Card, PaymentMethodTypes: []*string{new("card")},
		Confirm: new(true), ErrorOnRequiresAction: new(true),
	})
	if err != nil {
		return Payment{}, classify(err)
	}
	return paymentOf(intent)
}

func findPayment(ctx context.Context, _ Charge) (Payment, error) {
	api, err := stripeClient(ctx)
	if err != nil {
		return Payment{}, err
	}
	search := stripe.SearchParams{Query: fmt.Sprintf("metadata['operation']:'%s'", functool.IdempotencyKey(ctx))}
	for intent, err := range api.V1PaymentIntents.Search(ctx, &stripe.PaymentIntentSearchParams{SearchParams: search}).All(ctx) {
		if err != nil {
			return Payment{}, err // not classify: a refused search says nothing about the payment
		}
		return paymentOf(intent)
	}
	return Payment{}, functool.ErrAbsent
}

func paymentOf(intent *stripe.PaymentIntent) (Payment, error) {
	switch {
	case intent.Status == stripe.PaymentIntentStatusSucceeded:
		return Payment{ID: intent.ID}, nil
	case intent.Status == stripe.PaymentIntentStatusRequiresPaymentMethod && intent.LastPaymentError != nil:
		return Payment{}, functool.Reject(intent.LastPaymentError.Msg)
	}
	return Payment{}, fmt.Errorf("payment %s has the status %q", intent.ID, intent.Status)
}

func createRefund(ctx context.Context, p Payment) (string, error) {
	api, err := stripeClient(ctx)
	if err != nil {
		return "", err
	}
	key := functool.IdempotencyKey(ctx)
	created, err := api.V1Refunds.Create(ctx, &stripe.RefundCreateParams{
		Params: stripe.Params{IdempotencyKey: &key}, Metadata: map[string]string{"operation": key}, PaymentIntent: &p.ID,
	})
	if err != nil {
		return "", classify(err)
	}
	return refundOf(created)
}

func findRefund(ctx context.Context, p Payment) (string, error) {
	api, err := stripeClient(ctx)
	if err != nil {
		return "", err
	}
	for found, err := range api.V1Refunds.List(ctx, &stripe.RefundListParams{PaymentIntent: &p.ID}).All(ctx) {
		if err != nil {
			return "", err
		}
		if found.Metadata["operation"] == functool.IdempotencyKey(ctx) {
			return refundOf(found)
		}
	}
	return "", functool.ErrAbsent
}

// refundOf leaves a pending refund unknown, so that it is looked up again.
func refundOf(r *stripe.Refund) (string, error) {
	if r.Status == stripe.RefundStatusFailed || r.Status == stripe.RefundStatusCanceled {
		return "", functool.Reject("the refund " + string(r.Status))
	}
	if r.Status != stripe.RefundStatusSucceeded {
		return "", fmt.Errorf("refund %s has the status %q", r.ID, r.Status)
	}
	return r.ID, nil
}
