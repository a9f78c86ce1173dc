package access

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// proxies are the networks whose X-Forwarded-For header is trusted.
type proxies []netip.Prefix

func parseProxies(list []string) (proxies, error) {
	var networks proxies
	for _, text := range list {
		network, err := netip.ParsePrefix(text)
		if ip, ipErr := netip.ParseAddr(text); ipErr == nil {
			network, err = ip.Unmap().Prefix(ip.Unmap().BitLen())
		}
		if err != nil {
			return nil, fmt.Errorf("trusted_proxies: must be IP addresses or networks such as 10.0.0.0/8, not %q", text)
		}
		networks = append(networks, network)
	}
	return networks, nil
}

// client returns the client's address. Starting at r's peer, it reads X-Forwarded-For from right to left, and stops at
// the first address that is not a trusted proxy. Entries further left can be forged.
func (p proxies) client(r *http.Request) netip.Addr {
	client := parseAddress(r.RemoteAddr)
	for _, entry := range slices.Backward(strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")) {
		peer := parseAddress(strings.TrimSpace(entry))
		if !peer.IsValid() || !slices.ContainsFunc(p, func(n netip.Prefix) bool { return n.Contains(client) }) {
			break
		}
		client = peer
	}
	return client
}

// parseAddress accepts an optional port, which some proxies add. It returns the zero address for bad input.
func parseAddress(text string) netip.Addr {
	ip, err := netip.ParseAddr(text)
	if err != nil {
		withPort, _ := netip.ParseAddrPort(text)
		ip = withPort.Addr()
	}
	return ip.Unmap().WithZone("")
}
