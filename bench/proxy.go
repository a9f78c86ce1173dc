package main

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"
)

// proxy adds network latency between a client and the server: half of the round trip in each
// direction. Each chunk is delayed independently of earlier ones.
type proxy struct {
	listener net.Listener
	target   string
	half     time.Duration
	all      sync.WaitGroup
	mu       sync.Mutex // guards open
	open     map[net.Conn]struct{}
}

func startProxy(ctx context.Context, target string, roundTrip time.Duration) (*proxy, error) {
	var lc net.ListenConfig
	l, err := lc.Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &proxy{listener: l, target: target, half: roundTrip / 2, open: map[net.Conn]struct{}{}}
	p.all.Go(func() { p.accept(ctx) })
	return p, nil
}

func (p *proxy) addr() string { return p.listener.Addr().String() }

// close ends all connections and waits for them.
func (p *proxy) close() {
	_ = p.listener.Close()
	p.mu.Lock()
	for c := range p.open {
		_ = c.Close()
	}
	p.open = nil
	p.mu.Unlock()
	p.all.Wait()
}

// keep tracks a connection. It returns false if the proxy is closed.
func (p *proxy) keep(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open == nil {
		_ = c.Close()
		return false
	}
	p.open[c] = struct{}{}
	return true
}

func (p *proxy) accept(ctx context.Context) {
	var dialer net.Dialer
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return
		}
		server, err := dialer.DialContext(ctx, "tcp", p.target)
		if err != nil {
			_ = client.Close()
			continue
		}
		if !p.keep(client) || !p.keep(server) {
			return
		}
		p.all.Go(func() { p.carry(client, server) })
		p.all.Go(func() { p.carry(server, client) })
	}
}

// carry forwards bytes, delaying each chunk by half a round trip.
func (p *proxy) carry(from, to net.Conn) {
	type chunk struct {
		due  time.Time
		data []byte
	}
	queue := make(chan chunk, 1024)
	p.all.Go(func() {
		defer to.Close()
		for c := range queue {
			rest(time.Until(c.due))
			if _, err := to.Write(c.data); err != nil {
				break
			}
		}
		for range queue { // drain, so that the reader does not block
		}
	})
	defer close(queue)
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if n > 0 {
			queue <- chunk{time.Now().Add(p.half), slices.Clone(buffer[:n])}
		}
		if err != nil {
			return
		}
	}
}
