package deploy_test

import (
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/leasehold/leasehold/internal/config"
)

// endpoint is one end of a connection: a pod, or an address outside the cluster.
// The tests only evaluate policies, and never connect to one.
type endpoint struct {
	name            string
	namespace       string // "" outside the cluster
	namespaceLabels map[string]string
	labels          map[string]string
	ports           map[string]int32 // by name
	address         netip.Addr       // set outside the cluster
}

var (
	internet   = endpoint{name: "the internet", address: netip.MustParseAddr("203.0.113.7")}
	metadata   = endpoint{name: "the cloud's metadata service", address: netip.MustParseAddr("169.254.169.254")}
	private    = endpoint{name: "a private address", address: netip.MustParseAddr("172.20.1.1")}
	apiServer  = endpoint{name: "the API server", address: netip.MustParseAddr("192.0.2.1")}
	unrelated  = pod("an unrelated pod", "other", nil)
	dns        = pod("DNS", "kube-system", map[string]string{"k8s-app": "kube-dns"})
	prometheus = pod("Prometheus", "monitoring", nil)
	operator   = pod("the database operator", "cnpg-system", map[string]string{"app.kubernetes.io/name": "cloudnative-pg"})
)

func pod(name, namespace string, podLabels map[string]string) endpoint {
	return endpoint{name: name, namespace: namespace, namespaceLabels: map[string]string{"kubernetes.io/metadata.name": namespace}, labels: podLabels}
}

// admitted returns a pod in a namespace that has the label with the value "allowed".
func admitted(label string) endpoint {
	p := pod("a pod admitted by "+label, "admitted", nil)
	p.namespaceLabels[label] = "allowed"
	return p
}

func selects(selector *metav1.LabelSelector, set map[string]string) bool {
	s, err := metav1.LabelSelectorAsSelector(selector)
	return err == nil && s.Matches(labels.Set(set))
}

func (w workload) endpoint() endpoint {
	p := pod(w.name, w.namespace, w.pod.Labels)
	p.ports = map[string]int32{}
	for _, c := range w.container().Ports {
		p.ports[c.Name] = c.ContainerPort
	}
	return p
}

// reaches reports whether the policies let from open a connection to a port of to.
func (m *manifest) reaches(from, to endpoint, port int32, protocol corev1.Protocol) bool {
	return m.allows(networkingv1.PolicyTypeEgress, from, to, to, port, protocol) &&
		m.allows(networkingv1.PolicyTypeIngress, to, from, to, port, protocol)
}

// allows evaluates one direction as Kubernetes specifies. A pod that no policy selects allows all
// connections. Otherwise it allows the union of what its policies allow.
func (m *manifest) allows(direction networkingv1.PolicyType, self, peer, server endpoint, port int32, protocol corev1.Protocol) bool {
	isolated := false
	for _, p := range m.policies {
		if self.namespace != p.Namespace || !selects(&p.Spec.PodSelector, self.labels) || !slices.Contains(p.Spec.PolicyTypes, direction) {
			continue
		}
		isolated = true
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
	return !isolated
}

func peersMatch(peers []networkingv1.NetworkPolicyPeer, namespace string, p endpoint) bool {
	for _, peer := range peers {
		switch {
		case peer.IPBlock != nil:
			// Plugins differ in whether an ipBlock matches pods. Here it does not.
			if p.namespace == "" && inBlock(peer.IPBlock, p.address) {
				return true
			}
		case p.namespace == "":
		case peer.NamespaceSelector == nil && p.namespace != namespace:
		case peer.NamespaceSelector != nil && !selects(peer.NamespaceSelector, p.namespaceLabels):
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

func portsMatch(ports []networkingv1.NetworkPolicyPort, server endpoint, port int32, protocol corev1.Protocol) bool {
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

// The cluster test has no network plugin, so this test evaluates the policies itself.
func TestNetworkPoliciesAllowOnlyRequiredConnections(t *testing.T) {
	t.Parallel()
	toolURL := regexp.MustCompile(`\burl: *["']?http://([a-z0-9.-]+):(\d+)/`)
	eachManifest(t, func(t *testing.T, m *manifest) {
		check := func(want bool, from, to endpoint, port int32) {
			if m.reaches(from, to, port, corev1.ProtocolTCP) != want {
				t.Errorf("%s can reach port %d of %s: %v, want %v", from.name, port, to.name, !want, want)
			}
		}
		for _, n := range m.namespaces {
			other := pod("any pod in "+n.Name, n.Name, nil)
			check(false, other, internet, 443)
			check(false, unrelated, other, 80)
		}
		for _, c := range m.clusters {
			db := c.endpoint()
			check(true, db, db, 5432)
			check(true, db, db, 8000)
			check(true, operator, db, 8000)
			check(true, db, internet, 443) // the Kubernetes API
			check(true, db, dns, 53)
			check(false, unrelated, db, 5432)
			check(false, internet, db, 5432)
		}
		for _, w := range m.processes() {
			self, cfg := w.endpoint(), loadConfig(t, m, w)
			if !m.reaches(self, dns, 53, corev1.ProtocolUDP) {
				t.Errorf("%s cannot reach DNS over UDP", w.name)
			}
			check(true, self, dns, 53)
			check(false, self, metadata, 80)
			check(false, self, unrelated, 443)
			check(false, self, private, 443)
			check(w.callsTools(), self, internet, 443)
			check(cfg.Contract.WitnessConfigMap != "" && w.role() != config.RoleMigrator, self, apiServer, 6443)
			check(w.volume("models") != nil, self, admitted("leasehold-models"), 8000)
			if cfg.Tracing.Endpoint != "" {
				check(true, self, admitted("leasehold-traces"), 4318)
			}
			if len(m.clusters) > 0 {
				check(true, self, m.clusters[0].endpoint(), 5432)
				check(false, self, internet, 5432)
			} else {
				db, port := m.resolve("postgres.leasehold.svc", 5432)
				check(true, self, db, port)
				if strings.Contains(t.Name(), "production") {
					check(true, self, private, 6432) // PgBouncer
				}
			}
			for _, c := range m.configMaps {
				for _, url := range toolURL.FindAllStringSubmatch(c.Data["config.yaml"], -1) {
					number, _ := strconv.Atoi(url[2])
					tool, port := m.resolve(url[1], int32(number))
					check(w.callsTools(), self, tool, port)
				}
			}
			for name, port := range self.ports {
				check(name == "admin", prometheus, self, port)
				check(name == "http", admitted("leasehold-console"), self, port)
				check(name == "callbacks", admitted("leasehold-callbacks"), self, port)
				check(false, unrelated, self, port)
				check(false, internet, self, port)
			}
		}
	})
}

// On EKS, the network policy agent keeps one list of ports for each range, and uses only the longest range that matches.
// A range under `except` gets a list that denies everything. It then hides the rules for any address, such as that for DNS.
// See ComputeMapEntriesFromEndpointRules in github.com/aws/aws-network-policy-agent.
func TestNoNetworkPolicyExceptsARange(t *testing.T) {
	t.Parallel()
	eachManifest(t, func(t *testing.T, m *manifest) {
		for _, p := range m.policies {
			var peers []networkingv1.NetworkPolicyPeer
			for _, rule := range p.Spec.Egress {
				peers = append(peers, rule.To...)
			}
			for _, rule := range p.Spec.Ingress {
				peers = append(peers, rule.From...)
			}
			for _, peer := range peers {
				if peer.IPBlock != nil && len(peer.IPBlock.Except) > 0 {
					t.Errorf("%s closes %v to every rule on EKS", p.Name, peer.IPBlock.Except)
				}
			}
		}
	})
}

func TestToolsAreReachableAtEveryPublicAddressAndNoOther(t *testing.T) {
	t.Parallel()
	var closed []netip.Prefix
	for _, cidr := range []string{"10.0.0.0/8", "100.64.0.0/10", "169.254.0.0/16", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7", "fe80::/10"} {
		closed = append(closed, netip.MustParsePrefix(cidr))
	}
	// No range is longer than 16 bits, so one address stands for all that share those.
	var addresses []netip.Addr
	for high := range 256 {
		for low := range 256 {
			addresses = append(addresses, netip.AddrFrom4([4]byte{byte(high), byte(low), 3: 1}), netip.AddrFrom16([16]byte{byte(high), byte(low), 15: 1}))
		}
	}
	for _, name := range []string{"chart", "base"} {
		m := overlay(t, name)
		dispatcher := m.process(t, "leasehold-dispatcher").endpoint()
		m.policies = slices.DeleteFunc(m.policies, func(p *networkingv1.NetworkPolicy) bool {
			return p.Name != "leasehold-dispatcher" && p.Name != "leasehold-tools" // for speed
		})
		for _, a := range addresses {
			want := !slices.ContainsFunc(closed, func(p netip.Prefix) bool { return p.Contains(a) })
			if m.reaches(dispatcher, endpoint{address: a}, 443, corev1.ProtocolTCP) != want {
				t.Fatalf("%s: a dispatcher reaches %s: %v, want %v", name, a, !want, want)
			}
		}
	}
}

// resolve returns the pod and port behind the host name of a Service. Any other host is on the internet.
func (m *manifest) resolve(host string, port int32) (endpoint, int32) {
	for _, s := range m.services {
		if host != s.Name+"."+s.Namespace+".svc" {
			continue
		}
		for _, w := range m.workloads() {
			if w.namespace != s.Namespace || !selects(&metav1.LabelSelector{MatchLabels: s.Spec.Selector}, w.pod.Labels) {
				continue
			}
			p := w.endpoint()
			for _, sp := range s.Spec.Ports {
				if sp.Port == port && sp.TargetPort.Type == intstr.String {
					return p, p.ports[sp.TargetPort.StrVal]
				}
			}
		}
	}
	return internet, port
}
