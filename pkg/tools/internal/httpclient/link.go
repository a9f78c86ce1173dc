package httpclient

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

var versions = map[string]uint16{"": tls.VersionTLS12, "1.2": tls.VersionTLS12, "1.3": tls.VersionTLS13}

// link holds a client and replaces it when a certificate file changes. A renewed certificate
// applies to the next request, even if idle connections exist. Requests in flight are not affected.
type link struct {
	tls     TLS
	also    bool // trust the system CAs in addition to tls.ca_file
	proxyCA string
	choose  chooseProxy
	options sendonce.Options // without TLS and proxy

	mu     sync.Mutex // guards all below
	files  [][]byte   // the file contents from which made was built
	made   *sendonce.Client
	end    time.Time // when the client certificate expires; zero without one
	closed bool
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

// usable is like client, but fails if the client certificate has expired. If that certificate were sent, the server's refusal
// could look like a lost response, and leave the outcome unknown.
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
			// Send the client certificate regardless of which CAs the server accepts. It is the only one configured,
			// and sending none would give a less specific error.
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

// authorities returns the CAs in pem, plus the system CAs if also is set. Without a path it returns
// nil.
func authorities(pem []byte, path string, also bool) (*x509.CertPool, error) {
	if path == "" {
		return nil, nil // nil selects the system CAs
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

// loadPair parses a certificate and its key. An error names the faulty file and never quotes the
// key.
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
