package callbacks

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/internal/httpserver"
)

const (
	// maxInFlight bounds the bodies that are in memory, whoever sends them.
	maxInFlight = 64
	// maxConns bounds the connections, whoever opens them: strangers must not use up
	// the files that this process needs for its database. Who comes when all are
	// taken waits until one is cut off.
	maxConns = 512
)

// Options says where a server listens, and to whom.
type Options struct {
	Address string
	// CertFile and KeyFile, if set, make it speak TLS only. They are read for
	// each connection, so a renewed certificate needs no restart.
	CertFile, KeyFile string
	// Tools are those that may call back, by name.
	Tools map[string]Tool
	Store Store
	// Received, if not nil, hears of every request: tool is "" unless a
	// configured one is named, outcome one of Outcomes.
	Received func(tool, outcome string, took time.Duration)
	Logger   *slog.Logger
}

// Listen takes the port; Run answers on it.
func Listen(ctx context.Context, o Options) (*httpserver.Server, error) {
	if o.Received == nil {
		o.Received = func(string, string, time.Duration) {}
	}
	s, err := httpserver.Listen(ctx, httpserver.Options{
		Name: "callbacks", Address: o.Address, CertFile: o.CertFile, KeyFile: o.KeyFile, MaxConns: maxConns, Logger: o.Logger,
		Handler: &handler{Options: o, now: time.Now, room: make(chan struct{}, maxInFlight)},
	})
	if err != nil {
		return nil, err
	}
	// A callback is one small request. HTTP/2 would only add attack surface.
	s.HTTP.Protocols = new(http.Protocols)
	s.HTTP.Protocols.SetHTTP1(true)
	return s, nil
}
