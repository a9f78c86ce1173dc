//go:build k8s

package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// node stands in for the scheduler and the kubelet. It runs each admitted pod's containers as
// local processes and reports their readiness, so the real controllers drive every rollout.
type node struct {
	t         *testing.T
	api       *controlPlane
	dir, logs string
	env       []string // added to every container
	// payments is the first address of a random loopback range. Other pods take the following ones.
	payments netip.Addr

	pulling sync.Mutex // serializes the unpacking of images

	mu      sync.Mutex // guards all below
	lastIP  netip.Addr
	pods    map[types.UID]*pod
	objects map[string]map[string][]byte // data by "secret/NAMESPACE/NAME" or "configmap/NAMESPACE/NAME"
}

type pod struct {
	corev1.Pod

	ip netip.Addr
	// stopping is cancelled when the pod's deletion starts, and gone when the pod has left the API.
	stopping, gone context.Context
	stop, remove   context.CancelFunc
	token          []byte
}

func (p *pod) path() string { return "/api/v1/namespaces/" + p.Namespace + "/pods/" + p.Name }
func (p *pod) app() string  { return p.Labels["app.kubernetes.io/name"] }

func startNode(t *testing.T, api *controlPlane, logs string, env ...string) *node {
	t.Helper()
	n := &node{
		t: t, api: api, dir: t.TempDir(), logs: logs, pods: map[types.UID]*pod{},
		env:      append(env, "KUBERNETES_SERVICE_HOST=127.0.0.1", "KUBERNETES_SERVICE_PORT="+api.port),
		payments: netip.AddrFrom4([4]byte{127, byte(1 + rand.IntN(250)), byte(rand.IntN(250)), 1}),
	}
	n.lastIP = n.payments
	var work sync.WaitGroup
	t.Cleanup(work.Wait)
	work.Go(func() {
		for pause(t.Context(), poll) {
			added, err := n.sync()
			if err != nil {
				t.Logf("node: %v", err)
			}
			for _, p := range added {
				work.Go(func() { n.run(p) })
			}
		}
	})
	return n
}

// sync reads pods, Secrets and ConfigMaps, signals the deleted pods and returns the new ones.
func (n *node) sync() (added []*pod, _ error) {
	var pods corev1.PodList
	var secrets corev1.SecretList
	var configs corev1.ConfigMapList
	if err := errors.Join(
		n.api.do(http.MethodGet, "/api/v1/pods", "", &pods),
		n.api.do(http.MethodGet, "/api/v1/secrets", "", &secrets),
		n.api.do(http.MethodGet, "/api/v1/configmaps", "", &configs),
	); err != nil {
		return nil, err
	}
	objects := map[string]map[string][]byte{}
	for _, s := range secrets.Items {
		objects["secret/"+s.Namespace+"/"+s.Name] = s.Data
	}
	for _, c := range configs.Items {
		data := map[string][]byte{}
		for key, value := range c.Data {
			data[key] = []byte(value)
		}
		objects["configmap/"+c.Namespace+"/"+c.Name] = data
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.objects = objects
	missing := maps.Clone(n.pods)
	for _, item := range pods.Items {
		delete(missing, item.UID)
		p := n.pods[item.UID]
		if p == nil {
			p = &pod{Pod: item, ip: n.payments}
			if p.app() != "payments" {
				n.lastIP = n.lastIP.Next()
				p.ip = n.lastIP
			}
			p.gone, p.remove = context.WithCancel(n.t.Context())
			p.stopping, p.stop = context.WithCancel(p.gone)
			n.pods[item.UID], added = p, append(added, p)
		}
		if item.DeletionTimestamp != nil {
			p.stop()
		}
	}
	for uid, p := range missing {
		p.remove()
		delete(n.pods, uid)
	}
	return added, nil
}

// run takes a pod from binding to deletion.
func (n *node) run(p *pod) {
	n.report(p, http.MethodPost, "/binding", `{"metadata": {"name": "`+p.Name+`"}, "target": {"name": "local"}}`)
	if !strings.Contains(p.Spec.Containers[0].Image, "/postgres:") {
		for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
			for p.stopping.Err() == nil {
				err := n.runContainer(p, c)
				if err == nil || p.stopping.Err() != nil {
					break
				}
				n.t.Logf("node: %s/%s: %v", p.Name, c.Name, err)
				pause(p.stopping, time.Second)
			}
		}
		n.setStatus(p, corev1.PodSucceeded, false)
	} else { // the test runs the development database itself
		n.setStatus(p, corev1.PodRunning, true)
	}
	<-p.stopping.Done()
	n.report(p, http.MethodDelete, "?gracePeriodSeconds=0", "")
}

// runContainer runs a container once. A server that exits by itself, or does not drain in time, fails the test.
func (n *node) runContainer(p *pod, c corev1.Container) error {
	command, err := n.prepare(p, c)
	if err != nil {
		return err
	}
	cmd, log := exec.Command("sh", command...), filepath.Join(n.logs, p.Name+".log")
	done, err := spawn(cmd, log)
	if err != nil {
		return err
	}
	defer context.AfterFunc(p.gone, func() { _ = cmd.Process.Kill() })()
	running, exited := context.WithCancel(p.gone)
	defer exited()
	defer context.AfterFunc(p.stopping, func() {
		grace := time.Duration(*p.Spec.TerminationGracePeriodSeconds) * time.Second
		if c.Lifecycle != nil {
			preStop := time.Duration(c.Lifecycle.PreStop.Sleep.Seconds) * time.Second
			pause(running, preStop)
			grace -= preStop
		}
		_ = cmd.Process.Signal(syscall.SIGTERM)
		if pause(running, grace) {
			_ = cmd.Process.Kill()
		}
	})()
	ready, served := false, false
	for tick, i := time.Tick(poll), 0; ; i++ {
		select {
		case err := <-done:
			crashed := c.ReadinessProbe != nil && p.stopping.Err() == nil
			if undrained := served && err != nil && p.gone.Err() == nil; crashed || undrained {
				text, _ := os.ReadFile(log)
				n.t.Errorf("%s exited: %v\n%s", p.Name, err, text[max(0, len(text)-2000):])
			}
			return err
		case <-tick:
			_ = n.mount(p, c) // keep the files if their object was deleted
			if c.ReadinessProbe != nil && (!ready || i%10 == 0) && (n.probe(p, c) == nil) != ready {
				ready, served = !ready, true
				n.setStatus(p, corev1.PodRunning, ready)
			}
		}
	}
}

func (n *node) probe(p *pod, c corev1.Container) error {
	if probe := c.ReadinessProbe.HTTPGet; probe != nil {
		_, err := p.get(probe.Port.StrVal, probe.Path)
		return err
	}
	_, err := p.get(c.ReadinessProbe.TCPSocket.Port.StrVal, "/healthz") // the example service
	return err
}

// get requests a path from a named port of the pod.
func (p *pod) get(port, path string) (string, error) {
	ports := p.Spec.Containers[0].Ports
	i := slices.IndexFunc(ports, func(p corev1.ContainerPort) bool { return p.Name == port })
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get(fmt.Sprintf("http://%s:%d%s", p.ip, ports[i].ContainerPort, path))
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s%s: %s: %s", p.Name, path, resp.Status, body)
	}
	return string(body), err
}

func (n *node) setStatus(p *pod, phase corev1.PodPhase, ready bool) {
	status := map[bool]corev1.ConditionStatus{true: corev1.ConditionTrue, false: corev1.ConditionFalse}[ready]
	n.report(p, http.MethodPatch, "/status", fmt.Sprintf(`{"status": {"phase": %q, "conditions": [{"type": "Ready", "status": %q}]}}`, phase, status))
}

// report repeats a request about a pod until it succeeds or the pod is gone.
func (n *node) report(p *pod, method, suffix, body string) {
	for p.gone.Err() == nil && n.api.do(method, p.path()+suffix, body, nil) != nil {
		pause(p.gone, poll)
	}
}

// find returns an application's pods, including those that are being deleted.
func (n *node) find(app string) []*pod {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(n.pods)), func(p *pod) bool { return p.app() != app })
}

// pause waits for d, and returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
