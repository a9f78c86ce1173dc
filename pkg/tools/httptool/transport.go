package httptool

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/secret"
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

// checkTLS refuses what no file could make right.
func (c *checker) checkTLS(cfg *Config, s *spec) {
	t := cfg.TLS
	if (t.CertFile == "") != (t.KeyFile == "") {
		c.refuse("tls", "cert_file and key_file must be set together")
	}
	if _, ok := versions[t.MinVersion]; !ok {
		c.refuse("tls.min_version", `%q is not "1.2" or "1.3"`, t.MinVersion)
	}
	origins := []string{s.call.origin()}
	if s.query != nil {
		origins = append(origins, s.query.origin())
	}
	if cfg.Auth.OAuth2 != nil {
		origins = append(origins, cfg.Auth.OAuth2.TokenURL)
	}
	secured := slices.ContainsFunc(origins, func(o string) bool { return strings.HasPrefix(o, "https://") })
	if t != (TLS{}) && !secured && len(c.errs) == 0 {
		c.refuse("tls", "is set, and no URL begins with https: the certificate would not be used")
	}
}

var versions = map[string]uint16{"": tls.VersionTLS12, "1.2": tls.VersionTLS12, "1.3": tls.VersionTLS13}

// link is a client that is replaced when one of the files behind it has changed:
// a renewed certificate takes effect with the next request, also on connections
// that were kept. Requests in flight end as they would have.
type link struct {
	tls     TLS
	also    bool // trust the system's authorities beside tls.ca_file
	proxyCA string
	choose  chooseProxy
	options sendonce.Options // without TLS and proxy

	mu     sync.Mutex // guards all below
	files  [][]byte   // as they were for made
	made   *sendonce.Client
	end    time.Time // of our certificate; zero if we have none
	closed bool
}

// connect makes the way to the tool, and to whoever says who we are.
func (a *adapter) connect(cfg *Config) {
	idle := cfg.KeepAlive
	if a.caps.Class == tools.ClassNone {
		idle = 0
	}
	a.link = &link{
		tls: cfg.TLS, proxyCA: cfg.Proxy.CAFile, choose: a.route(a.known),
		options: sendonce.Options{
			Connect: cfg.ConnectTimeout, Unacked: a.caps.MaxRequest(), MaxAnswer: cfg.MaxAnswer,
			Idle: idle, HTTP2: cfg.HTTP2,
		},
	}
	if a.identify == nil {
		return
	}
	// The tool's requests are one of a kind each; those for a token are not, and
	// have nothing to do with its connections.
	other := &link{
		tls: cfg.TLS, also: true, proxyCA: cfg.Proxy.CAFile, choose: a.link.choose,
		options: sendonce.Options{Connect: cfg.ConnectTimeout, MaxAnswer: longestToken},
	}
	// It is another host, and often another house: an API of our own, whose tokens
	// a public provider issues.
	other.tls.ServerName = ""
	a.who = a.identify(a.known, courier(other.usable))
}

const longestToken = 64 << 10

// checkWay finds out at start-up what files and environment have to say.
func (a *adapter) checkWay(cfg *Config) error {
	if _, err := a.link.client(); err != nil {
		return err
	}
	if a.link.choose == nil {
		return nil
	}
	origins := []string{a.call.origin()}
	if a.query != nil {
		origins = append(origins, a.query.origin())
	}
	if a.spec.cancel != nil {
		origins = append(origins, a.spec.cancel.origin())
	}
	if a.poll != nil && a.poll.byID {
		origins = append(origins, a.poll.origin())
	}
	tool := len(origins)
	if cfg.Auth.OAuth2 != nil {
		origins = append(origins, cfg.Auth.OAuth2.TokenURL)
	}
	for i, raw := range origins {
		u, err := url.Parse(raw)
		if err != nil {
			continue // checked before
		}
		p, err := a.link.choose(u)
		if err != nil {
			return err
		}
		if p == nil {
			continue
		}
		if p.Authorization != nil {
			if _, err := p.Authorization(); err != nil {
				return err
			}
		}
		if cfg.HTTP2 && u.Scheme == "http" && i < tool {
			return errors.New("http2: without TLS it cannot go through a proxy")
		}
	}
	return nil
}

// origin is scheme and host of an endpoint, in which there are no placeholders.
func (e endpoint) origin() string {
	if len(e.url.parts) == 0 {
		return ""
	}
	scheme, rest, _ := strings.Cut(e.url.parts[0].literal, "://")
	host, _, _ := strings.Cut(rest, "/")
	host, _, _ = strings.Cut(host, "?")
	return scheme + "://" + host
}

// client returns the client for one request. Its error names the setting.
func (l *link) client() (*sendonce.Client, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	files, err := l.read()
	if err != nil {
		return nil, err
	}
	if l.made == nil || !slices.EqualFunc(files, l.files, bytes.Equal) {
		if err := l.make(files); err != nil {
			return nil, err
		}
	}
	return l.made, nil
}

// usable is client, unless our certificate has expired: to show it would be to ask
// for a refusal that may look like silence.
func (l *link) usable() (*sendonce.Client, error) {
	client, err := l.client()
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.end.IsZero() && time.Now().After(l.end) {
		return nil, fmt.Errorf("tls.cert_file: has expired at %s", l.end.UTC().Format(time.RFC3339))
	}
	return client, nil
}

func (l *link) read() ([][]byte, error) {
	list := []struct{ key, path string }{
		{"tls.ca_file", l.tls.CAFile},
		{"tls.cert_file", l.tls.CertFile},
		{"tls.key_file", l.tls.KeyFile},
		{"proxy.ca_file", l.proxyCA},
	}
	out := make([][]byte, len(list))
	var errs []error
	for i, f := range list {
		if f.path == "" {
			continue
		}
		var err error
		if out[i], err = os.ReadFile(f.path); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", f.key, err))
		}
		out[i] = secret.Decode(out[i])
	}
	return out, errors.Join(errs...)
}

func (l *link) make(files [][]byte) error {
	ca, cert, key, proxyCA := files[0], files[1], files[2], files[3]
	config := &tls.Config{ServerName: l.tls.ServerName, MinVersion: versions[l.tls.MinVersion]}
	var errs []error
	var err error
	if config.RootCAs, err = authorities(ca, l.tls.CAFile, l.also); err != nil {
		errs = append(errs, fmt.Errorf("tls.ca_file: %w", err))
	}
	proxyTLS := &tls.Config{MinVersion: tls.VersionTLS12}
	if proxyTLS.RootCAs, err = authorities(proxyCA, l.proxyCA, false); err != nil {
		errs = append(errs, fmt.Errorf("proxy.ca_file: %w", err))
	}
	var end time.Time
	if cert != nil {
		pair, err := loadPair(cert, key)
		if err != nil {
			errs = append(errs, err)
		} else {
			end = pair.Leaf.NotAfter
			// Whatever authorities the remote names: nothing else is ours, and to
			// show nothing would be refused with less of a reason.
			config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if l.made != nil {
		l.made.Close()
	}
	o := l.options
	o.TLS, o.Proxy = config, l.through(proxyTLS)
	l.made, l.files, l.end = sendonce.New(o), files, end
	if l.closed {
		l.made.Close()
	}
	return nil
}

func (l *link) through(config *tls.Config) func(*url.URL) (*sendonce.Proxy, error) {
	if l.choose == nil {
		return nil
	}
	return func(u *url.URL) (*sendonce.Proxy, error) {
		p, err := l.choose(u)
		if p != nil {
			with := *p
			with.TLS = config
			p = &with
		}
		return p, err
	}
}

// close drops the idle connections.
func (l *link) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	if l.made != nil {
		l.made.Close()
	}
}

// authorities are those of a file; of the system, if there is none or also.
func authorities(pem []byte, path string, also bool) (*x509.CertPool, error) {
	if path == "" {
		return nil, nil // the system's
	}
	pool := x509.NewCertPool()
	if also {
		var err error
		if pool, err = x509.SystemCertPool(); err != nil {
			return nil, fmt.Errorf("read system CA certificates: %w", err)
		}
	}
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s holds no certificate", path)
	}
	return pool, nil
}

// loadPair says which of the two is at fault. Nothing of the key is in its error.
func loadPair(cert, key []byte) (tls.Certificate, error) {
	pair, err := tls.X509KeyPair(cert, key)
	if err == nil {
		return pair, nil
	}
	if !x509.NewCertPool().AppendCertsFromPEM(cert) {
		return pair, errors.New("tls.cert_file: holds no certificate")
	}
	return pair, fmt.Errorf("tls.key_file: %w", err)
}
