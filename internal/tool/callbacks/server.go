package callbacks

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/internal/app/httpserver"
)

const (
	// maxInFlight limits the request bodies in memory, authenticated or not.
	maxInFlight = 64
	// maxConns keeps unauthenticated clients from using up the file descriptors that the database
	// needs. Further clients wait until a connection closes.
	maxConns = 512
)

// Options configures [Listen].
type Options struct {
	Address string
	// CertFile and KeyFile make the server accept only TLS. They are read for each connection, so a
	// renewed certificate needs no restart.
	CertFile, KeyFile string
	// Tools holds the tools that may send callbacks, by name.
	Tools map[string]Tool
	Store Store
	// Received, if not nil, is called for every request. tool is "" unless the request names a
	// configured tool. outcome is one of [Outcomes].
	Received func(tool, outcome string, took time.Duration)
	Logger   *slog.Logger
}

// Listen binds the port. Call Run on the result to serve callbacks.
func Listen(ctx context.Context, o Options) (*httpserver.Server, error) {
	if o.Received == nil {
		o.Received = func(string, string, time.Duration) {}
	}
	s, err := httpserver.Listen(ctx, httpserver.Options{
		Name: "callbacks", Address: o.Address, CertFile: o.CertFile, KeyFile: o.KeyFile, MaxConns: maxConns, Logger: o.Logger,
		Handler: &handler{Options: o, now: time.Now, inFlight: make(chan struct{}, maxInFlight)},
	})
	if err != nil {
		return nil, err
	}
	// A callback is one small request. HTTP/2 would only add attack surface.
	s.HTTP.Protocols = new(http.Protocols)
	s.HTTP.Protocols.SetHTTP1(true)
	return s, nil
}
