//go:build k8s

package cluster_test

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/wiretest"
)

// controlPlane is etcd, kube-apiserver and kube-controller-manager on loopback.
type controlPlane struct {
	port, token, kubeconfig string
	client                  *http.Client
}

func startControlPlane(t *testing.T, logs string) *controlPlane {
	t.Helper()
	ca := wiretest.NewCA(t)
	pair := ca.Issue(t, "kubernetes", time.Now().Add(time.Hour))
	caFile, cert, key := wiretest.File(t, "ca", ca.PEM), wiretest.File(t, "cert", pair.Cert), wiretest.File(t, "key", pair.Key)
	c := &controlPlane{token: rand.Text(), client: &http.Client{
		Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool}, MaxIdleConnsPerHost: 16},
	}}
	dir := t.TempDir()
	start := func(program string, args ...string) {
		cmd := exec.Command(program, args...)
		cmd.Dir = dir
		done, err := spawn(cmd, filepath.Join(logs, program+".log"))
		if err != nil {
			t.Fatalf("%v (`make test-k8s` installs it)", err)
		}
		t.Cleanup(func() { _ = cmd.Process.Kill(); <-done })
	}

	// Unix sockets avoid races for free ports. etcd requires their names to look like host:port.
	start("etcd", "--data-dir=data", "--unsafe-no-fsync", "--log-level=warn",
		"--listen-client-urls=unix://localhost:1", "--advertise-client-urls=unix://localhost:1", "--listen-peer-urls=unix://localhost:2")
	c.port = wiretest.ReservePort(t)
	start("kube-apiserver", "--etcd-servers=unix://localhost:1",
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--secure-port="+c.port, "--endpoint-reconciler-type=none",
		"--tls-cert-file="+cert, "--tls-private-key-file="+key, "--authorization-mode=RBAC",
		"--token-auth-file="+wiretest.File(t, "tokens", []byte(c.token+",admin,admin,system:masters\n")),
		"--service-account-issuer=https://kubernetes.default.svc", "--service-account-key-file="+cert, "--service-account-signing-key-file="+key,
		"--service-cluster-ip-range=10.0.0.0/24")
	until(t, "the API server is ready", func() error { return c.do(http.MethodGet, "/readyz", "", nil) })
	c.kubeconfig = wiretest.File(t, "kubeconfig", fmt.Appendf(nil, `apiVersion: v1
kind: Config
current-context: test
clusters: [{name: test, cluster: {server: "https://127.0.0.1:%s", certificate-authority: %q}}]
users: [{name: test, user: {token: %s}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
`, c.port, caFile, c.token))
	start("kube-controller-manager", "--kubeconfig="+c.kubeconfig, "--root-ca-file="+caFile, "--secure-port=0", "--leader-elect=false",
		"--controllers=deployment,replicaset,statefulset,job,serviceaccount,root-ca-cert-publisher,namespace,garbagecollector,pvc-protection")
	return c
}

// do sends one request as the administrator, and decodes the response into out unless it is nil.
func (c *controlPlane) do(method, path, body string, out any) error {
	req, err := http.NewRequest(method, "https://127.0.0.1:"+c.port+path, bytes.NewBufferString(body))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+c.token)
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return err
	case resp.StatusCode >= 300:
		return fmt.Errorf("%s %s: %s: %.300s", method, path, resp.Status, text)
	case out == nil:
		return nil
	}
	return json.Unmarshal(text, out)
}

// spawn starts a process that appends to a log and dies with the test binary.
func spawn(cmd *exec.Cmd, log string) (done <-chan error, _ error) {
	file, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	cmd.Stdout, cmd.Stderr = file, file
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	result := make(chan error, 1)
	go func() { result <- cmd.Wait() }()
	return result, nil
}

// until polls a condition until it returns nil.
func until(t *testing.T, what string, condition func() error) {
	t.Helper()
	limit, tick := time.After(waitLimit), time.Tick(poll)
	for {
		err := condition()
		if err == nil {
			return
		}
		if t.Failed() {
			t.Fatalf("gave up: %s: %v", what, err)
		}
		select {
		case <-tick:
		case <-limit:
			t.Fatalf("not within %s: %s: %v", waitLimit, what, err)
		}
	}
}
