// Package httpserver runs an HTTP server with timeouts, optional TLS and graceful shutdown.
// It does not authenticate requests.
package httpserver

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"golang.org/x/net/netutil"
)

// Options configures a Server.
type Options struct {
	// Name describes the server in errors, such as "the console".
	Name    string
	Address string
	// CertFile and KeyFile enable TLS. They are read for each connection, so a renewed
	// certificate needs no restart.
	CertFile, KeyFile string
	Handler           http.Handler
	// MaxConns limits open connections; further clients wait. Zero means no limit.
	MaxConns int
	// ShutdownTimeout is how long running requests may take at shutdown. The default is 5 s.
	ShutdownTimeout time.Duration
	Logger          *slog.Logger
}

// Server is an HTTP server that has bound its port.
type Server struct {
	// HTTP may be adjusted before Run.
	HTTP *http.Server

	options  Options
	listener net.Listener
}

// Listen binds the port and checks the certificate, so that both fail at start-up.
func Listen(ctx context.Context, o Options) (*Server, error) {
	s := &Server{options: o, HTTP: &http.Server{
		Handler:           o.Handler,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       10 * time.Second,
		WriteTimeout:      30 * time.Second,
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    16 << 10,
		ErrorLog:          slog.NewLogLogger(o.Logger.Handler(), slog.LevelDebug),
	}}
	if o.CertFile != "" {
		load := func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			pair, err := tls.LoadX509KeyPair(o.CertFile, o.KeyFile)
			return &pair, err
		}
		if _, err := load(nil); err != nil {
			return nil, fmt.Errorf("load certificate of %s: %w", o.Name, err)
		}
		s.HTTP.TLSConfig = &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: load}
	}
	var lc net.ListenConfig
	var err error
	if s.listener, err = lc.Listen(ctx, "tcp", o.Address); err != nil {
		return nil, fmt.Errorf("listen for %s: %w", o.Name, err)
	}
	if o.MaxConns > 0 {
		s.listener = netutil.LimitListener(s.listener, o.MaxConns)
	}
	return s, nil
}

// Address returns the bound host and port.
func (s *Server) Address() string { return s.listener.Addr().String() }

// Run serves until ctx ends, then waits up to ShutdownTimeout for running requests.
func (s *Server) Run(ctx context.Context) error {
	ended := make(chan error, 1)
	go func() {
		if s.HTTP.TLSConfig != nil {
			ended <- s.HTTP.ServeTLS(s.listener, "", "")
			return
		}
		ended <- s.HTTP.Serve(s.listener)
	}()
	var err error
	select {
	case err = <-ended:
	case <-ctx.Done():
		stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), cmp.Or(s.options.ShutdownTimeout, 5*time.Second))
		defer cancel()
		if s.HTTP.Shutdown(stop) != nil {
			_ = s.HTTP.Close()
		}
		err = <-ended
	}
	if !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve %s: %w", s.options.Name, err)
	}
	return nil
}

// Close frees the port of a server that may never have run.
func (s *Server) Close() { _ = s.listener.Close() }

// IsLoopback reports whether a host, with or without a port, is localhost or a loopback address.
func IsLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = address
	}
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
