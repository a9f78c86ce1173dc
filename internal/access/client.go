package access

import (
	"errors"
	"io"
	"net"
	"net/http"
)

const (
	maxProviderHeaders = 64 << 10
	maxProviderAnswer  = 1 << 20
)

var errProviderAnswer = errors.New("the provider's response exceeds 1 MiB")

// newProviderClient returns a client that does not follow redirects, which could send the client
// secret to a host that is not configured.
func newProviderClient() *http.Client {
	return &http.Client{
		Timeout: providerTimeout,
		Transport: bounded{&http.Transport{
			Proxy:                  http.ProxyFromEnvironment,
			DialContext:            (&net.Dialer{Timeout: providerTimeout}).DialContext,
			MaxResponseHeaderBytes: maxProviderHeaders,
			ForceAttemptHTTP2:      true,
			MaxIdleConns:           4,
			IdleConnTimeout:        providerTimeout,
		}},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// bounded limits the size of a response, because the OIDC library reads all of it.
type bounded struct{ next http.RoundTripper }

func (b bounded) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := b.next.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	resp.Body = &boundedBody{ReadCloser: resp.Body, left: maxProviderAnswer}
	return resp, nil
}

type boundedBody struct {
	io.ReadCloser

	left int
}

func (b *boundedBody) Read(p []byte) (int, error) {
	if b.left <= 0 {
		return 0, errProviderAnswer
	}
	n, err := b.ReadCloser.Read(p[:min(len(p), b.left)])
	b.left -= n
	return n, err
}
