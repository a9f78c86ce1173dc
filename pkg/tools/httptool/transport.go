package httptool

import (
	"context"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/httpclient"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// TLS configures certificates. The default is the system CAs and no client
// certificate.
type TLS struct {
	CAFile     string `yaml:"ca_file"`
	CertFile   string `yaml:"cert_file"`
	KeyFile    string `yaml:"key_file"`
	ServerName string `yaml:"server_name"`
	// MinVersion is "1.2" (default) or "1.3".
	MinVersion string `yaml:"min_version"`
}

// clientSettings converts the settings that HTTP and MCP tools share.
func (cfg *Config) clientSettings(s *spec) httpclient.Settings {
	urls := []string{s.call.origin()}
	for _, e := range []*endpoint{s.query, s.cancel} {
		if e != nil {
			urls = append(urls, e.origin())
		}
	}
	if s.poll != nil && s.poll.byID {
		urls = append(urls, s.poll.origin())
	}
	return httpclient.Settings{
		URLs:  urls,
		Basic: (*httpclient.Basic)(cfg.Auth.Basic), Bearer: (*httpclient.Bearer)(cfg.Auth.Bearer), OAuth2: (*httpclient.OAuth2)(cfg.Auth.OAuth2),
		TLS: httpclient.TLS(cfg.TLS), Proxy: httpclient.Proxy(cfg.Proxy),
	}
}

// defaultKeepAlive is short, because a request that meets the server's idle close becomes unknown.
const defaultKeepAlive = 900 * time.Millisecond

func (a *adapter) connect(cfg *Config) (err error) {
	idle := cfg.KeepAlive
	if a.caps.Class == tools.ClassNone {
		idle = min(idle, a.safeIdle())
	}
	a.client, err = httpclient.New(cfg.clientSettings(a.spec), a.known, sendonce.Options{
		Connect: cfg.ConnectTimeout, Unacked: a.caps.MaxRequest(), MaxAnswer: cfg.MaxAnswer,
		Idle: idle, HTTP2: cfg.HTTP2,
	})
	return err
}

// exchange sends a request with the tool's credentials. An error means that it was
// not sent.
func (a *adapter) exchange(ctx context.Context, hreq sendonce.Request) (response, error) {
	return a.exchangeWith(ctx, a.client, hreq)
}

func (a *adapter) exchangeWith(ctx context.Context, client *httpclient.Client, hreq sendonce.Request) (response, error) {
	hreq.Timeout = a.timeout
	x, err := client.Do(ctx, hreq)
	if err != nil {
		return response{}, err
	}
	return a.decode(x), nil
}

// origin returns the endpoint's scheme and host, which have no placeholders.
func (e endpoint) origin() string {
	if len(e.url.parts) == 0 {
		return ""
	}
	scheme, rest, _ := strings.Cut(e.url.parts[0].literal, "://")
	host, _, _ := strings.Cut(rest, "/")
	host, _, _ = strings.Cut(host, "?")
	return scheme + "://" + host
}
