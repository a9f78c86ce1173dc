package httpclient

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

const (
	// renewBefore is how long before expiry a token is renewed in the background, at most a quarter
	// of its lifetime.
	renewBefore = 30 * time.Second
	// expiryMargin is how long before its expiry a token stops being used, to allow for network delay and clock skew.
	// The margin is reduced to a tenth of the token's lifetime if that is shorter.
	expiryMargin = 5 * time.Second
	// renewRetryDelay is the delay after a failed renewal while the old token is still valid.
	renewRetryDelay = time.Second
	// forbiddenInterval limits how often a 403 response discards the cached token: at most once per interval. A 403 may
	// concern the request and not the token, and providers limit how many tokens they issue.
	forbiddenInterval = 10 * time.Second
)

// tokens fetches and caches an access token. Concurrent callers share one fetch.
type tokens struct {
	cfg    OAuth2
	secret secret.Source
	known  *secret.Redactor
	client *http.Client

	ctx     context.Context // ended by close
	stop    context.CancelFunc
	fetches sync.WaitGroup

	mu      sync.Mutex // guards all below
	closed  bool
	current *token
	fetch   *fetch // nil if no fetch is in flight
	// retryAt is the earliest time for the next renewal.
	retryAt time.Time
	// forbiddenAt is when a token was last dropped for a 403.
	forbiddenAt time.Time
}

// token is an access token. renew is the time at which to start fetching a replacement, and end is the time at which to
// stop using the token. Both are zero if the server gave no lifetime.
type token struct {
	value      string
	renew, end time.Time
}

// fetch is one request for a token. token and err are set once done is closed.
type fetch struct {
	done  chan struct{}
	token *token
	err   error
}

func newTokens(cfg OAuth2, clientSecret secret.Source, known *secret.Redactor, tokenTransport http.RoundTripper) *tokens {
	t := &tokens{cfg: cfg, secret: clientSecret, known: known, client: &http.Client{
		Transport: tokenTransport,
		// A redirect would send the client secret to a host that is not configured.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	t.ctx, t.stop = context.WithCancel(context.Background())
	return t
}

func (t *tokens) maxWait() time.Duration { return t.cfg.Timeout }

func (t *tokens) verify() error {
	_, err := t.secret()
	return err
}

// now returns the wall clock time only. The monotonic clock stops during suspend, but tokens still
// expire.
func now() time.Time { return time.Now().Round(0) }

func (t *tokens) header(ctx context.Context) (string, error) {
	have, f, err := t.cachedOrFetch()
	switch {
	case err != nil:
		return "", err
	case have != nil:
		return "Bearer " + have.value, nil
	}
	select {
	case <-f.done:
	case <-ctx.Done():
		// The fetch continues for later callers.
		return "", fmt.Errorf("auth.oauth2.token_url: no token in time: %w", ctx.Err())
	}
	if f.err != nil {
		return "", f.err
	}
	return "Bearer " + f.token.value, nil
}

// cachedOrFetch returns the token to use, or the fetch to wait for.
func (t *tokens) cachedOrFetch() (*token, *fetch, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := now()
	have := t.current
	switch {
	case have == nil:
	case have.end.IsZero() || at.Before(have.renew):
		return have, nil, nil
	case !at.Before(have.end):
		have = nil
	case at.Before(t.retryAt):
		return have, nil, nil
	}
	if t.closed {
		return nil, nil, errors.New("the tool was closed")
	}
	if t.fetch == nil {
		f := &fetch{done: make(chan struct{})}
		t.fetch = f
		t.fetches.Go(func() { t.run(f) })
	}
	return have, t.fetch, nil
}

func (t *tokens) run(f *fetch) {
	// The fetch has its own timeout, because several callers share it and any of them may give up.
	ctx, stop := context.WithTimeout(t.ctx, t.cfg.Timeout)
	defer stop()
	f.token, f.err = t.ask(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.fetch = nil
	if f.err != nil {
		t.retryAt = now().Add(renewRetryDelay)
	} else {
		t.current = f.token
	}
	close(f.done)
}

func (t *tokens) ask(ctx context.Context) (*token, error) {
	clientSecret, err := t.secret()
	if err != nil {
		return nil, err
	}
	t.known.Learn(clientSecret)
	t.known.Learn(base64.StdEncoding.EncodeToString([]byte(url.QueryEscape(t.cfg.ClientID) + ":" + url.QueryEscape(clientSecret))))
	grant := clientcredentials.Config{
		ClientID: t.cfg.ClientID, ClientSecret: clientSecret, TokenURL: t.cfg.TokenURL,
		Scopes: t.cfg.Scopes, AuthStyle: oauth2.AuthStyleInHeader,
	}
	if t.cfg.AuthStyle == styleParams {
		grant.AuthStyle = oauth2.AuthStyleInParams
	}
	if t.cfg.Audience != "" {
		grant.EndpointParams = url.Values{"audience": {t.cfg.Audience}}
	}
	asked := now()
	got, err := grant.Token(context.WithValue(ctx, oauth2.HTTPClient, t.client))
	if err == nil {
		t.known.Learn(got.AccessToken)
		switch {
		case !strings.EqualFold(got.Type(), "Bearer"):
			err = fmt.Errorf("a token of type %q, which is not Bearer", got.Type())
		case !Sendable(got.AccessToken):
			err = ErrUnsendable
		}
	}
	if err != nil {
		return nil, fmt.Errorf("auth.oauth2.token_url: %w", err)
	}
	made := &token{value: got.AccessToken}
	if !got.Expiry.IsZero() {
		end := got.Expiry.Round(0)
		life := end.Sub(asked)
		made.renew = end.Add(-min(renewBefore, life/4))
		made.end = end.Add(-min(expiryMargin, life/10))
	}
	return made, nil
}

// refused drops the cached token if it is the one that the tool refused.
func (t *tokens) refused(value string, status int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.current == nil || "Bearer "+t.current.value != value {
		return
	}
	if status == http.StatusForbidden {
		if time.Since(t.forbiddenAt) < forbiddenInterval {
			return
		}
		t.forbiddenAt = time.Now()
	}
	t.current = nil
}

func (t *tokens) close() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.stop()
	t.fetches.Wait()
}

// tokenTransport sends token requests through a separate client, with the tool's CAs and proxy.
type tokenTransport func() (*sendonce.Client, error)

// RoundTrip implements http.RoundTripper.
func (c tokenTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	var body []byte
	if req.Body != nil {
		defer req.Body.Close()
		var err error
		if body, err = io.ReadAll(req.Body); err != nil {
			return nil, err
		}
	}
	client, err := c()
	if err != nil {
		return nil, err
	}
	x := client.Do(req.Context(), sendonce.Request{Method: req.Method, URL: req.URL, Header: req.Header, Body: body})
	switch {
	case x.Err != nil:
		return nil, x.Err
	case x.Oversized:
		return nil, errors.New("the response is too long for a token")
	}
	return &http.Response{
		StatusCode: x.Status, Status: fmt.Sprintf("%d %s", x.Status, http.StatusText(x.Status)),
		Proto: x.Protocol, Header: x.Header, Request: req,
		Body: io.NopCloser(bytes.NewReader(x.Body)), ContentLength: int64(len(x.Body)),
	}, nil
}
