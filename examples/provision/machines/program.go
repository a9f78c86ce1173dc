// Package machines creates clusters of machines at Hetzner Cloud, with DNS records at DigitalOcean.
package machines

import (
	"github.com/leasehold/leasehold/pkg/runner"

	"example.com/provision/dns"
)

// Program returns the code of all three roles.
func Program() runner.Program {
	p := runner.Builtins()
	p.Workflows = append(p.Workflows, cluster, machine, cleanup, removal)
	p.Tools = append(p.Tools, dns.Factory(), createServer.Factory(), deleteServer.Factory(), listStale.Factory(),
		createVolume.Factory(), deleteVolume.Factory(), attachVolume.Factory(), detachVolume.Factory())
	return p
}
