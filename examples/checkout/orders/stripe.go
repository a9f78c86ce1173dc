package orders

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/stripe/stripe-go/v85"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// sender connects on first use, so a worker pays nothing for it.
var sender = sendonce.New(sendonce.Options{Idle: 5 * time.Second})

// stripeClient is cheap, so each call makes its own. A rotated key then needs no restart.
func stripeClient(ctx context.Context) (*stripe.Client, error) {
	key, err := tools.Secret{File: cmp.Or(os.Getenv("STRIPE_KEY_FILE"), "/etc/stripe/key")}.Read(ctx)
	if err != nil {
		return nil, functool.NotExecuted(err.Error(), 0)
	}
	return stripe.NewClient(key, stripe.WithBackends(stripe.NewBackendsWithConfig(&stripe.BackendConfig{
		HTTPClient:        sender.HTTPClient(),
		MaxNetworkRetries: stripe.Int64(0),
		URL:               stripe.String(cmp.Or(os.Getenv("STRIPE_URL"), "http://127.0.0.1:8071")),
		LeveledLogger:     &stripe.LeveledLogger{Level: stripe.LevelNull}, // no data policy applies to its log
	}))), nil
}

// classify says what the error of a write proves. Any error that it returns unchanged leaves the outcome unknown.
func classify(err error) error {
	if errors.Is(err, sendonce.ErrNotSent) {
		return functool.NotExecuted(err.Error(), 0)
	}
	refusal, ok := errors.AsType[*stripe.Error](err)
	if !ok {
		return err
	}
	switch refusal.HTTPStatusCode {
	case http.StatusTooManyRequests, http.StatusUnauthorized, http.StatusForbidden: // not the order's fault
		return functool.NotExecuted(refusal.Msg, retryAfter(refusal.LastResponse.Header))
	case http.StatusBadRequest, http.StatusPaymentRequired:
		if refusal.Type != stripe.ErrorTypeIdempotency {
			return functool.Reject(refusal.Msg)
		}
	}
	return errors.New(refusal.Msg) // the whole error would quote the payment's client secret
}

func retryAfter(header http.Header) time.Duration {
	if at, err := http.ParseTime(header.Get("Retry-After")); err == nil {
		now, _ := http.ParseTime(header.Get("Date")) // the server's clock, if it has sent it
		return at.Sub(cmp.Or(now, time.Now()))
	}
	seconds, _ := strconv.Atoi(header.Get("Retry-After")) // without one, Leasehold's backoff applies
	return time.Duration(seconds) * time.Second
}
