package supervisor

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

const (
	probeInterval = 25 * time.Millisecond
	maxReport     = 4 << 10
)

// Probe returns the reason why a child is not ready, or nil.
type Probe func(ctx context.Context) error

// Listens passes once an address accepts connections.
func Listens(address string) Probe {
	return func(ctx context.Context) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}
}

// Readyz passes once the /readyz of a role does.
func Readyz(address string) Probe {
	client := &http.Client{
		Transport:     &http.Transport{DialContext: new(net.Dialer).DialContext, DisableKeepAlives: true, MaxResponseHeaderBytes: maxReport},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/readyz", nil)
		if err != nil {
			return err
		}
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode == http.StatusOK {
			return nil
		}
		report, _ := io.ReadAll(io.LimitReader(response.Body, maxReport)) // a part of it still explains
		return errors.New(strings.TrimSpace(string(report)))
	}
}
