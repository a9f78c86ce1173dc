package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

var errBadAddress = errors.New("bad address")

// provider stands in for the client of a payment and shipping service. It remembers only this process's payments.
var provider service

type service struct{ payments sync.Map }

func (*service) Ship(_ context.Context, order string) (string, error) {
	if order == "nowhere" {
		return "", errBadAddress
	}
	return "parcel-" + order, nil
}

func (s *service) Charge(ctx context.Context, cents int, reference string) (string, error) {
	payment := fmt.Sprint("payment-", cents)
	s.payments.Store(reference, payment)
	return payment, ctx.Err()
}

// Find returns an empty string if no payment has the reference.
func (s *service) Find(ctx context.Context, reference string) (string, error) {
	found, _ := s.payments.Load(reference)
	payment, _ := found.(string)
	return payment, ctx.Err()
}

func (*service) Refund(ctx context.Context, payment, _ string) (string, error) {
	return "refund-" + payment, ctx.Err()
}

func (*service) Transfer(ctx context.Context, invoice string) (string, error) {
	return "transfer-" + invoice, ctx.Err()
}

func (*service) Price(ctx context.Context, item string) (int, error) {
	return 250 * len(item), ctx.Err()
}

func (*service) Sales(ctx context.Context, region string) (int, error) {
	return 1000 * len(region), ctx.Err()
}

func (*service) PageSize(ctx context.Context, url string) (int, error) {
	return len(url), ctx.Err()
}
