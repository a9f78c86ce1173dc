//go:build k8s

package cluster_test

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/registry"

	"github.com/leasehold/leasehold/test/lab"
)

const (
	// waitLimit bounds each wait and each command block of the guide.
	waitLimit = 4 * time.Minute
	poll      = 400 * time.Millisecond

	overlay = "deploy/k8s/overlays/production-cnpg"
)

var roles = []string{"worker", "dispatcher", "reconciler", "console"}

// site is one cluster, with the user's shell and the simulated services.
type site struct {
	*shell

	node *node
	db   *operator
	bank *bank
	load *load
}

func TestKustomizeGuide(t *testing.T) {
	s := setup(t, "kustomize")
	s.runSteps([]step{
		{"validate every overlay and component", s.validate},
		{"development cluster", s.development},
		{"install and first run", s.install},
		{"change the configuration", s.changeConfiguration},
		{"revert the migration", s.revertMigration},
		{"scale to three replicas", s.scale},
		{"rolling upgrade to a custom program", s.upgrade},
		{"rotate credentials", s.rotateCredentials},
		{"rotate the CA", s.rotateCA},
		{"switchover", s.switchOver},
		{"each order was charged once", s.audit},
		{"backlog metrics", s.backlog},
		{"route tasks to a release", s.route},
		{"run the failover audit", s.failoverAudit},
	})
}

type step struct {
	name string
	run  func()
}

// runSteps ends the test at the first failure, because the steps build on each other.
func (s *site) runSteps(steps []step) {
	t := s.t
	for _, step := range steps {
		began := time.Now()
		step.run()
		if t.Failed() {
			t.Fatalf("failed: %s", step.name)
		}
		t.Logf("ok: %s (%s)", step.name, time.Since(began).Round(time.Second))
	}
	for heading, blocks := range s.blocks {
		if len(blocks) > 0 {
			t.Errorf("the commands under %q were not run", heading)
		}
	}
}

// setup starts a cluster for a page in docs/operations.
func setup(t *testing.T, page string) *site {
	t.Helper()
	logs := filepath.Join(repository(t), "artifacts", "k8s", page)
	if err := errors.Join(os.RemoveAll(logs), os.MkdirAll(logs, 0o755)); err != nil {
		t.Fatal(err)
	}
	api := startControlPlane(t, logs)
	// A proxy stands in for the database's Service. PGPORT points to it, so the guide's DSNs work
	// unchanged.
	service := lab.NewProxy(t, "127.0.0.1:1")
	_, port, _ := net.SplitHostPort(strings.TrimPrefix(service.Through(""), "//"))
	images := httptest.NewServer(registry.New(registry.Logger(slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo))))
	t.Cleanup(images.Close)
	s := &site{bank: startBank(t), db: &operator{t: t, api: api, service: service}, node: startNode(t, api, logs, "PGPORT="+port)}
	s.shell = newShell(t, s.node, page, strings.NewReplacer("registry.example.com", images.Listener.Addr().String(), "../shop", "deploy/testdata/shop"))
	return s
}

// validate submits all manifests as a dry run. Pod Security reports a template as a warning.
func (s *site) validate() {
	for _, crd := range [][2]string{{"ServiceMonitor", "servicemonitors"}, {"PrometheusRule", "prometheusrules"}} {
		s.write("crds/"+crd[1]+".yaml", fmt.Sprintf(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
metadata: {name: %[2]s.monitoring.coreos.com}, spec: {group: monitoring.coreos.com, scope: Namespaced, names: {kind: %[1]s, plural: %[2]s},
versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`, crd[0], crd[1]))
	}
	s.run(`bases() { go mod download -C "$REPOSITORY/deploy/test" "$1"; echo "$(go list -C "$REPOSITORY/deploy/test" -m -f '{{.Dir}}' "$1")/config/crd/bases"; }
kubectl create -f crds -f "$(bases github.com/cloudnative-pg/cloudnative-pg)/postgresql.cnpg.io_clusters.yaml" \
  -f "$(bases github.com/kedacore/keda/v2)/keda.sh_scaledobjects.yaml"
for attempt in {1..100}; do kubectl wait crd --all --for condition=Established && break; done # it fails while a status is null
kubectl apply -f deploy/k8s/base/namespace.yaml -f deploy/k8s/database/cnpg/namespace.yaml
mkdir deploy/k8s/overlays/all
(cd deploy/k8s/overlays/all; { echo 'resources: [../../base]'; echo 'components:'; printf -- '- %s\n' ../../components/roles
  printf -- '- %s\n' ../../components/* | grep -v /roles; } >kustomization.yaml)
for dir in deploy/k8s/overlays/*; do kubectl apply -k "$dir" --server-side --dry-run=server --validate=strict --warnings-as-errors; done`)
}

func (s *site) development() {
	const heading = "Try it on a local cluster"
	server := startServer(s.t, nil)
	sql(s.t, server, "postgres", "CREATE DATABASE leasehold", "ALTER ROLE postgres PASSWORD 'leasehold-dev-only'")
	s.db.service.Redirect(address(server))
	for len(s.blocks[heading]) > 1 {
		s.run(s.next(heading))
	}
	ledger, err := s.node.find("payments")[0].get("http", "/ledger")
	if effects := strings.Count(ledger, `"kind":"effect"`); err != nil || effects != 6 {
		s.t.Errorf("%d effects, %v; want three for each of two orders", effects, err)
	}
	s.useOneImage()
	s.follow(heading)
}

// useOneImage runs an order with the console's image in every role.
func (s *site) useOneImage() {
	image := s.node.find("leasehold-console")[0].Spec.Containers[0].Image
	for _, role := range []string{"worker", "dispatcher", "reconciler"} {
		s.run(fmt.Sprintf(`kubectl -n leasehold patch deployment leasehold-%[1]s -p 'spec: {template: {spec: {containers: [{name: %[1]s, image: %[2]q, args: [process, %[1]s]}]}}}'
kubectl -n leasehold rollout status deployment leasehold-%[1]s --timeout 5m`, role, image))
	}
	s.run(`sed 's/order-1001/order-1003/' examples/plans/order.json | lh task create -f - --wait`)
}

func (s *site) install() {
	s.follow("Create your overlay", "Push the images")
	cli, _, err := s.node.pull(s.run("echo $registry") + "/leasehold:v0.1.0")
	if err != nil {
		s.t.Fatal(err)
	}
	s.run("PATH='" + cli + "':$PATH; kubectl create namespace traefik; printf first-payments-token >payments-token; printf key >model-key")
	s.edit(overlay+"/kustomization.yaml", "components/roles\n", "components/roles\n  - ../../components/callbacks\n"+
		"  - ../../components/callback-login\n  - ../../components/encryption\n  - ../../components/models\n")
	// Short limits let a call that the switchover interrupts be resent soon.
	s.edit(overlay+"/config.yaml", "https://payments.example.com", s.bank.URL,
		"timeout: 20s", "timeout: 5s", "max_request: 1m", "max_request: 5s", "claim_ttl: 60s", "claim_ttl: 15s", "drain_timeout: 45s", "drain_timeout: 15s",
		"    slots: 50\n", "    slots: 50\n    data: {request: {/card: encrypt}}\n"+
			"    callback: {secrets: [{file: /run/secrets/leasehold/tools/payments-token}]}\n")
	// A scheduled run could overwrite the new CA with the old one until the next run.
	s.edit("deploy/k8s/database/cnpg/ca.yaml", "  concurrencyPolicy:", "  suspend: true\n  concurrencyPolicy:")

	create, created := s.next("Set up the database"), make(chan error, 1)
	go func() { _, err := s.try(create); created <- err }()
	s.db.bootstrap()
	if err := <-created; err != nil {
		s.t.Fatal(err)
	}
	s.follow("Set up the database", "Add console and tool credentials", "Enable encryption and callbacks", "Connect a model", "Apply")
	s.load = startLoad(s.t, s.node)
	s.awaitProgress()

	for _, tt := range []struct{ role, request, want string }{
		{"reconciler", "update configmap/leasehold-witness", "yes"},
		{"worker", "update configmap/leasehold-witness", "no"},
		{"reconciler", "get configmap/leasehold-database-ca", "no"},
		{"console", "get secrets", "no"},
	} {
		if got := s.run("kubectl -n leasehold auth can-i " + tt.request + " --as system:serviceaccount:leasehold:leasehold-" + tt.role + " || true"); got != tt.want {
			s.t.Errorf("can the %s %s: %s", tt.role, tt.request, got)
		}
	}
}

// awaitProgress waits until an order that is submitted from now on has succeeded.
func (s *site) awaitProgress() {
	s.t.Helper()
	order := fmt.Sprint("order-", s.load.accepted.Load()+8)
	until(s.t, order+" succeeds", func() error {
		return equal(s.db.query("SELECT status FROM leasehold.agent_runs WHERE task_id = '"+order+"'"), "succeeded")
	})
}

// awaitReady waits until each role has exactly three pods, all ready.
func (s *site) awaitReady() {
	s.t.Helper()
	s.awaitProgress()
	until(s.t, "three pods of each role are ready", func() (err error) {
		for _, role := range roles {
			pods := s.node.find("leasehold-" + role)
			err = errors.Join(err, equal(len(pods), 3))
			for _, p := range pods {
				err = errors.Join(err, s.node.probe(p, p.Spec.Containers[0]))
			}
		}
		return err
	})
}

// The finished migration Job still exists, and its template is immutable.
func (s *site) changeConfiguration() {
	s.edit(overlay+"/config.yaml", "slots: 50", "slots: 40")
	s.run("kubectl apply -k site; kubectl -n leasehold rollout status deployment --timeout 25m")
}

// The release that the guide's commands deploy is the same one here, so its Job migrates the database again.
func (s *site) revertMigration() {
	const installed = "SELECT applied_at::text FROM leasehold.schema_digest"
	before := s.db.query(installed)
	s.follow("Return to the previous Leasehold release")
	s.awaitProgress()
	if s.db.query(installed) == before {
		s.t.Error("the functions were not installed again")
	}
}

func (s *site) scale() {
	// The autoscalers, which do not run here, normally set the worker and dispatcher counts.
	s.edit(overlay+"/kustomization.yaml", "\npatches:",
		"\nreplicas: [{name: leasehold-reconciler, count: 3}, {name: leasehold-console, count: 3}]\npatches:")
	s.run("kubectl apply -k site; kubectl -n leasehold scale deployment leasehold-worker leasehold-dispatcher --replicas 3")
	s.awaitReady()
}

func (s *site) upgrade() {
	// A Job is immutable, but applying the same tag from another registry must still succeed.
	s.run(`mkdir mirror; printf 'resources: [../site]\nimages: [{name: "%s/leasehold", newName: mirror.example/leasehold}]\n' "$registry" >mirror/kustomization.yaml
kubectl apply -k mirror --dry-run=server | grep 'job.batch/leasehold-migrate-.* created'`)
	s.follow("Deploy your Go program")
	s.awaitReady()
	out := s.run(`echo '{"task_id": "welcome", "workflow": "welcome"}' | lh task create -f -; lh run watch welcome; lh run show welcome -o json`)
	if !strings.Contains(out, "hello, shop") {
		s.t.Errorf("the custom workflow did not call the custom tool:\n%s", out)
	}
}

// reconnect ends every session. The pods, none of which restarts, must open new ones.
func (s *site) reconnect() {
	s.t.Helper()
	s.db.query("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'leasehold' AND usename <> 'postgres'")
	s.awaitReady()
}

func (s *site) rotateCredentials() {
	const verifier = "SELECT rolpassword FROM pg_authid WHERE rolname = 'worker'"
	before := s.db.query(verifier)
	s.follow("Rotate credentials")
	if s.db.query(verifier) == before {
		s.t.Fatal("the worker's password is unchanged")
	}
	s.reconnect()
	s.run("printf second-payments-token >payments-token; secret leasehold-tools --from-file=payments-token")
	until(s.t, "the bank sees the new token", func() error {
		_, token := s.bank.charges()
		return equal(token, "Bearer second-payments-token")
	})
}

func (s *site) rotateCA() {
	s.db.replaceCA()
	s.run(`kubectl -n leasehold-database create job next-ca --from cronjob/leasehold-publish-ca
kubectl -n leasehold-database wait job/next-ca --for condition=Complete --timeout 5m`)
	if keys := s.run(`kubectl -n leasehold get configmap leasehold-database-ca -o go-template='{{range $k, $v := .data}}{{$k}} {{end}}'`); keys != "ca.crt" {
		s.t.Errorf("published %q, want only the certificate", keys)
	}
	s.reconnect()
}

func (s *site) switchOver() {
	s.db.switchOver()
	s.awaitReady()
	until(s.t, "the witness records the promotion", func() error {
		beat := s.run("kubectl -n leasehold get configmap leasehold-witness -o jsonpath='{.data.beat\\.json}'")
		if !strings.Contains(beat, `"incarnation":2`) {
			return errors.New(beat)
		}
		return nil
	})
}

func (s *site) audit() {
	orders := s.load.stop(s.t)
	until(s.t, "every order has succeeded", func() error {
		return equal(s.db.query("SELECT count(*) FROM leasehold.agent_runs WHERE status = 'succeeded' AND task_id LIKE 'order-%'"), fmt.Sprint(orders))
	})
	charges, _ := s.bank.charges()
	for i := range orders {
		if order := fmt.Sprint("order-", i); charges[order] != 1 {
			s.t.Errorf("%s was charged %d times", order, charges[order])
		}
	}
	s.t.Logf("%d orders", orders)
	s.run("lh doctor")
}

// backlog checks the series that the worker autoscalers join.
func (s *site) backlog() {
	s.run(`echo '{"task_id": "unserved", "workflow": "welcome", "queue": "gpu"}' | lh task create -f -`)
	for role, series := range map[string]string{
		"reconciler": `leasehold_runs_ready{queue="gpu",workflow="welcome"} 1`,
		"worker":     `leasehold_worker_serves{queue="default",workflow="welcome"} 1`,
	} {
		until(s.t, "the "+role+" exports "+series, func() error {
			metrics, err := s.node.find("leasehold-" + role)[0].get("admin", "/metrics")
			return errors.Join(err, equal(strings.Contains(metrics, series), true))
		})
	}
}

// No worker serves the release's queue, so a task that was routed to it stays live.
func (s *site) route() {
	const heading = "Keep runs on their release"
	s.run(s.next(heading))
	s.run(`echo '{"task_id": "while-routed", "workflow": "welcome"}' | lh task create -f -`)
	s.run(s.next(heading))
	s.run(`echo '{"task_id": "after-rollback", "workflow": "welcome"}' | lh task create -f -`)
	if live := s.run(s.next(heading)); !strings.Contains(live, "while-routed") || strings.Contains(live, "after-rollback") {
		s.t.Errorf("the release's queue has %s; want only the task while-routed", live)
	}
}

// The audit's pods have the dispatcher's label, so this step follows those that count dispatchers.
func (s *site) failoverAudit() {
	const heading = "Run the audit"
	if jobs := s.run("kubectl -n leasehold get jobs -o name"); strings.Contains(jobs, "leasehold-audit") {
		s.t.Errorf("applying the manifests started an audit:\n%s", jobs)
	}
	if out := s.run(s.next(heading)); !strings.Contains(out, "charge") {
		s.t.Errorf("the dry run does not report the tool:\n%s", out)
	}
	apply := s.next(heading)
	s.run(apply)
	s.run(apply)
	if jobs := s.run(s.next(heading)); strings.Count(jobs, "Complete") != 3 {
		s.t.Errorf("want three complete Jobs:\n%s", jobs)
	}
}
