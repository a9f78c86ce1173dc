package cli

import (
	"context"
	"fmt"
	"net"
	"strconv"

	"github.com/leasehold/leasehold/internal/app/httpserver"
	"github.com/leasehold/leasehold/internal/config"
)

// childPorts reserves TCP ports for the children of `leasehold dev` and `serve`.
//
// A port that was found free stays unbound until its child has started, so another dev could pick it
// too. Each dev therefore holds the UDP port of the same number until it exits.
type childPorts struct{ held []net.PacketConn }

// reserve fails if the address is in use, or reserved by another dev.
func (p *childPorts) reserve(ctx context.Context, address string) error {
	var lc net.ListenConfig
	reservation, err := lc.ListenPacket(ctx, "udp", address)
	if err != nil {
		return err
	}
	if err := tryListen(ctx, address); err != nil {
		_ = reservation.Close()
		return err
	}
	p.held = append(p.held, reservation)
	return nil
}

// tryListen fails if the address is in use.
func tryListen(ctx context.Context, address string) error {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return l.Close()
}

// reserveNear reserves the preferred address. If that is taken, it tries higher ports in steps of 100, which avoids the
// ports of the other roles and of the examples.
func (p *childPorts) reserveNear(ctx context.Context, preferred string) (string, error) {
	host, text, _ := net.SplitHostPort(preferred)
	port, _ := strconv.Atoi(text) // the configuration has been validated
	var err error
	for i := range 100 {
		address := net.JoinHostPort(host, strconv.Itoa(port+100*i))
		if err = p.reserve(ctx, address); err == nil {
			return address, nil
		}
	}
	return "", fmt.Errorf("no free port near %s: %w", preferred, err)
}

func (p *childPorts) release() {
	for _, reservation := range p.held {
		_ = reservation.Close()
	}
	p.held = nil
}

// reserveAddresses reserves an address for each role, and at the first load for the console.
func (d *devSession) reserveAddresses(ctx context.Context) (err error) {
	if d.addresses[consoleRole] == "" {
		if d.addresses[consoleRole], err = d.devConsoleAddress(ctx, &d.fixedPorts, d.cfg.Console.Listen); err != nil {
			return err
		}
	}
	for _, role := range childRoles() {
		if d.addresses[role], err = d.shiftingPorts.reserveNear(ctx, config.HTTP{}.Address(role)); err != nil {
			return err
		}
	}
	return nil
}

func (e *env) devConsoleAddress(ctx context.Context, ports *childPorts, configured string) (string, error) {
	standard := config.Default().Console.Listen
	_, port, _ := net.SplitHostPort(configured)
	if configured == standard || port == "0" || port == "" {
		return ports.reserveNear(ctx, standard)
	}
	if !httpserver.IsLoopback(configured) {
		e.say("console.listen is %s, but the console of dev has no login and stays on loopback", configured)
		return ports.reserveNear(ctx, net.JoinHostPort("127.0.0.1", port))
	}
	if err := ports.reserve(ctx, configured); err != nil {
		return "", fmt.Errorf("console.listen: %s is not available: %w", configured, err)
	}
	return configured, nil
}
