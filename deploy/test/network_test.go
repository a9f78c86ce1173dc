package deploy_test

import (
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/leasehold/leasehold/internal/config"
)

// party is one end of a connection: a pod, or an address outside the cluster.
type party struct {
	name      string
	namespace string // "": outside
	home      map[string]string
	labels    map[string]string
	ports     map[string]int32 // by name
	address   netip.Addr
}

// Strangers, and those whom a cluster has beside us.
var (
	internet   = party{name: "the internet", address: netip.MustParseAddr("203.0.113.7")}
	metadata   = party{name: "the cloud's metadata", address: netip.MustParseAddr("169.254.169.254")}
	private    = party{name: "a private address", address: netip.MustParseAddr("172.20.1.1")}
	apiServer  = party{name: "the API server", address: netip.MustParseAddr("192.0.2.1")}
	neighbour  = elsewhere("somebody else's pod", "somewhere", nil)
	names      = elsewhere("DNS", "kube-system", map[string]string{"k8s-app": "kube-dns"})
	prometheus = elsewhere("Prometheus", "monitoring", nil)
	operator   = elsewhere("the database's operator", "cnpg-system", map[string]string{"app.kubernetes.io/name": "cloudnative-pg"})
)

func elsewhere(name, namespace string, labels map[string]string) party {
	return party{
		name: name, namespace: namespace, home: map[string]string{"kubernetes.io/metadata.name": namespace},
		labels: labels, address: netip.MustParseAddr("10.9.8.7"),
	}
}

// let is a namespace that the site has labelled to be let in.
func let(label string) party {
	p := elsewhere("an ingress", "ingress", nil)
	p.home[label] = "allowed"
	return p
}

func (m *manifest) party(w workload) party {
	p := elsewhere(w.name, w.namespace, w.pod.Labels)
	p.ports = map[string]int32{}
	for _, c := range w.container().Ports {
		p.ports[c.Name] = c.ContainerPort
	}
	return p
}

// reaches reports whether the policies let from open a connection to a port of to.
func (m *manifest) reaches(from, to party, port int32, protocol corev1.Protocol) bool {
	return m.lets(networkingv1.PolicyTypeEgress, from, to, to, port, protocol) &&
		m.lets(networkingv1.PolicyTypeIngress, to, from, to, port, protocol)
}

// lets judges one direction, as it is specified: policies add up, and a pod that
// some policy selects is closed but for what they allow.
func (m *manifest) lets(direction networkingv1.PolicyType, self, peer, server party, port int32, protocol corev1.Protocol) bool {
	closed := false
	for _, p := range m.policies {
		if self.namespace != p.Namespace || !selects(&p.Spec.PodSelector, self.labels) || !has(p.Spec.PolicyTypes, direction) {
			continue
		}
		closed = true
		if direction == networkingv1.PolicyTypeEgress {
			for _, rule := range p.Spec.Egress {
				if peersMatch(rule.To, p.Namespace, peer) && portsMatch(rule.Ports, server, port, protocol) {
					return true
				}
			}
			continue
		}
		for _, rule := range p.Spec.Ingress {
			if peersMatch(rule.From, p.Namespace, peer) && portsMatch(rule.Ports, server, port, protocol) {
				return true
			}
		}
	}
	return !closed
}

func has(list []networkingv1.PolicyType, t networkingv1.PolicyType) bool {
	for _, x := range list {
		if x == t {
			return true
		}
	}
	return false
}

func peersMatch(peers []networkingv1.NetworkPolicyPeer, home string, p party) bool {
	for _, peer := range peers {
		switch {
		case peer.IPBlock != nil:
			// Whether a block takes in pods is the plugin's; here it does not.
			if p.namespace == "" && inBlock(peer.IPBlock, p.address) {
				return true
			}
		case p.namespace == "":
		case peer.NamespaceSelector == nil && p.namespace != home:
		case peer.NamespaceSelector != nil && !selects(peer.NamespaceSelector, p.home):
		case peer.PodSelector != nil && !selects(peer.PodSelector, p.labels):
		default:
			return true
		}
	}
	return len(peers) == 0
}

func inBlock(b *networkingv1.IPBlock, a netip.Addr) bool {
	in := func(cidr string) bool {
		prefix, err := netip.ParsePrefix(cidr)
		return err == nil && prefix.Contains(a)
	}
	for _, except := range b.Except {
		if in(except) {
			return false
		}
	}
	return in(b.CIDR)
}

func portsMatch(ports []networkingv1.NetworkPolicyPort, server party, port int32, protocol corev1.Protocol) bool {
	for _, p := range ports {
		same := p.Protocol == nil && protocol == corev1.ProtocolTCP || p.Protocol != nil && *p.Protocol == protocol
		if !same {
			continue
		}
		if p.Port == nil || p.Port.Type == intstr.Int && p.Port.IntVal == port ||
			p.Port.Type == intstr.String && server.ports[p.Port.StrVal] == port {
			return true
		}
	}
	return len(ports) == 0
}

// networkFaults: what each process needs is let, and nothing that would be a way to
// an effect, to another's data, or in.
func networkFaults(m *manifest, configs map[config.Role]*config.Config) (list []string) {
	check := func(want bool, from, to party, port int32, protocol corev1.Protocol) {
		if m.reaches(from, to, port, protocol) != want {
			list = append(list, fmt.Sprintf("%s may reach port %d of %s: %v, want %v", from.name, port, to.name, !want, want))
		}
	}
	const tcp = corev1.ProtocolTCP
	for _, n := range m.namespaces {
		stray := elsewhere("any pod of "+n.Name, n.Name, nil)
		check(false, stray, internet, 443, tcp)
		check(false, neighbour, stray, 80, tcp)
	}
	for _, w := range m.workloads() {
		cfg := configs[roleOf(w)]
		if !w.ours() || cfg == nil {
			continue
		}
		self := m.party(w)
		check(true, self, names, 53, corev1.ProtocolUDP)
		check(true, self, names, 53, tcp)
		check(false, self, metadata, 80, tcp)
		check(false, self, neighbour, 443, tcp)
		check(false, self, private, 443, tcp)
		check(cfg.Contract.WitnessConfigMap != "", self, apiServer, 6443, tcp)
		check(w.volume("models") != nil, self, let("leasehold-models"), 8000, tcp)
		for _, database := range m.databases(roleOf(w), cfg) {
			check(true, self, database.party, database.port, tcp)
		}
		if len(m.clusters) > 0 {
			check(false, self, internet, 5432, tcp)
		}
		calls := roleOf(w) == config.RoleDispatcher || roleOf(w) == config.RoleReconciler
		check(calls, self, internet, 443, tcp)
		for _, address := range toolAddresses(cfg) {
			host, text, _ := strings.Cut(address, ":")
			port, _ := strconv.Atoi(text)
			to, at := m.resolve(host, int32(port))
			check(calls, self, to, at, tcp)
		}
		if cfg.Console.OIDC.Issuer != "" && roleOf(w) == config.RoleOperator {
			check(true, self, internet, 443, tcp)
		}
		if cfg.Tracing.Endpoint != "" {
			to, port := collectorOf(cfg.Tracing.Endpoint)
			check(true, self, to, port, tcp)
		}
		for name, port := range self.ports {
			check(name == "admin", prometheus, self, port, tcp)
			check(name == "http", let("leasehold-console"), self, port, tcp)
			check(name == "callbacks", let("leasehold-callbacks"), self, port, tcp)
			check(false, neighbour, self, port, tcp)
			check(false, internet, self, port, tcp)
		}
	}
	return list
}

// collectorOf is who takes the traces: in the cluster, in a namespace that the site has
// labelled for it, or outside.
func collectorOf(endpoint string) (party, int32) {
	u, err := url.Parse(endpoint)
	if err != nil {
		return internet, 0
	}
	port, err := strconv.Atoi(u.Port())
	if err != nil {
		port = map[string]int{"http": 80, "https": 443}[u.Scheme]
	}
	if !strings.HasSuffix(u.Hostname(), ".svc") {
		return internet, int32(port)
	}
	collector := let("leasehold-traces")
	collector.name = "the collector"
	return collector, int32(port)
}

type database struct {
	party
	port int32
}

// databases are where a role's connection string leads, if it is known.
func (m *manifest) databases(role config.Role, cfg *config.Config) (list []database) {
	for _, c := range m.clusters {
		list = append(list, database{c.party(), 5432})
	}
	dsn, err := os.ReadFile(cfg.Database.DSNFile)
	if err != nil || len(m.clusters) > 0 {
		return list
	}
	u, err := url.Parse(string(dsn))
	if err != nil {
		return list
	}
	to, port := m.resolve(u.Hostname(), 5432)
	return append(list, database{to, port})
}

// resolve finds the pods behind the name of a Service, and their port.
func (m *manifest) resolve(host string, port int32) (party, int32) {
	for _, s := range m.services {
		if host != s.Name+"."+s.Namespace+".svc" {
			continue
		}
		for _, w := range m.workloads() {
			if w.namespace != s.Namespace || !selects(&metav1.LabelSelector{MatchLabels: s.Spec.Selector}, w.pod.Labels) {
				continue
			}
			p := m.party(w)
			for _, sp := range s.Spec.Ports {
				if sp.Port == port && sp.TargetPort.Type == intstr.String {
					return p, p.ports[sp.TargetPort.StrVal]
				}
			}
		}
	}
	return internet, port
}
