package httptool

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/pkg/tools/internal/secret"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// identity makes the Authorization header of one request. It is safe for
// concurrent use.
type identity interface {
	// header yields the value. It may take a request of its own, to another
	// endpoint and within ctx: until it returns, nothing has been sent to the tool.
	header(ctx context.Context) (string, error)
	// refused hears that the tool answered 401 to a value.
	refused(value string)
	// patience is how long header may take.
	patience() time.Duration
	close()
}

// fixed is an identity whose secret is read anew for each request.
type fixed func() (string, error)

func (f fixed) header(context.Context) (string, error) { return f() }
func (fixed) refused(string)                           {}
func (fixed) patience() time.Duration                  { return 0 }
func (fixed) close()                                   {}

// checkIdentity finds out at start-up what can be without asking anybody.
func (a *adapter) checkIdentity() error {
	switch who := a.who.(type) {
	case fixed:
		_, err := who()
		return err
	case *tokens:
		_, err := who.secret()
		return err
	}
	return nil
}

var errNoIdentity = errors.New("no credentials")

// exchange sends a request that build made, as whom we are, and judges nothing.
// An error means that it was not sent.
func (a *adapter) exchange(ctx context.Context, hreq sendonce.Request) (response, error) {
	return a.exchangeAs(ctx, hreq, a.who)
}

// exchangeAs is exchange as somebody else; nil is nobody.
func (a *adapter) exchangeAs(ctx context.Context, hreq sendonce.Request, who identity) (response, error) {
	client, err := a.link.usable()
	if err != nil {
		return response{}, err
	}
	var value string
	if who != nil {
		// Before the last look at the deadline, which is the client's, at its first
		// byte: however long this took, nothing is sent too late.
		if value, err = who.header(ctx); err != nil {
			return response{}, fmt.Errorf("%w: %w", errNoIdentity, err)
		}
		hreq.Header.Set("Authorization", value)
	}
	hreq.Timeout = a.timeout
	x := client.Do(ctx, hreq)
	if x.Status == http.StatusUnauthorized && who != nil {
		// What the answer means for the operation is for the rules to say. The
		// next request, whosever it is, comes with another token.
		who.refused(value)
	}
	return a.decode(x), nil
}

// basicValue is a header's value. Its encoded form is a secret as well.
func basicValue(username string, password secret.Source, known *secret.Redactor) (string, error) {
	p, err := password()
	if err != nil {
		return "", err
	}
	encoded := base64.StdEncoding.EncodeToString([]byte(username + ":" + p))
	known.Learn(p)
	known.Learn(encoded)
	return "Basic " + encoded, nil
}
