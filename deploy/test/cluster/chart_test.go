//go:build k8s

package cluster_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

func TestHelmGuide(t *testing.T) {
	s := setup(t, "deploy")
	s.runSteps([]step{
		{"three commands reach an authenticated task", s.installChart},
		{"configure a tool", s.configureChart},
		{"upgrade and roll back", s.upgradeChart},
		{"revert the migration", s.revertMigration},
		{"change the secret", s.changeSecret},
		{"each order was charged once", s.audit},
		{"old pods outlast a bad configuration", s.breakConfiguration},
		{"move the database", s.moveDatabase},
		{"restore the database", s.restoreDatabase},
		{"uninstall", s.uninstallChart},
	})
}

func (s *site) installChart() {
	server := startServer(s.t, map[string]string{"max_connections": "100"})
	statements := doctest.Blocks(doctest.Read(s.t, repository(s.t)+"/docs/operations/production.md"), "sql")[0]
	sql(s.t, server, "postgres", strings.Split(strings.TrimSpace(strings.ReplaceAll(statements, "DATABASE shop", "DATABASE leasehold")), "\n")...)
	s.db.servers = append(s.db.servers, server)
	// The output also has other images, and Go's messages if it had to download a module.
	image := regexp.MustCompile(`\S+/leasehold:[^@\s]+`).FindString(s.run(s.next("Prepare an image and a database")))
	cli, _, err := s.node.pull(image)
	if err != nil {
		s.t.Fatal(err)
	}
	s.run(fmt.Sprintf("PATH='%s':$PATH; DSN=postgres://shop:choose%%20one@%s/leasehold", cli, address(server)))
	commands := s.next("Install")
	if out := s.run(commands); strings.Count(commands, "\n\n") != 2 || !strings.Contains(out, "hello, shop") || strings.Contains(out, "PodSecurity") {
		s.t.Fatalf("want three commands, the task's result and no warning:\n%s", out)
	}
	s.follow("Install")
}

func (s *site) configureChart() {
	s.write("leasehold.yaml", fmt.Sprintf(`tools:
  - name: charge
    kind: http
    data: {request: {/card: encrypt}}
    config:
      url: %s/v1/charges
      auth: {bearer: {token_file: /run/secrets/leasehold/tools/token}}
      key: {header: Idempotency-Key}
      capabilities: {class: idempotency_key, retention: 24h, max_request: 1m}
`, s.bank.URL))
	s.run(`leasehold keys new --dir keys
kubectl -n leasehold create secret generic keys --from-file keys
kubectl -n leasehold create secret generic bank --from-literal token=payments-token
helm upgrade leasehold deploy/helm -n leasehold --reset-then-reuse-values --wait --set-file config=leasehold.yaml \
  --set secrets.tools=bank,secrets.keys=keys,ingress.enabled=true,ingress.host=shop.example.com,autoscaling.enabled=true`)
	until(s.t, "the consoles without keys have gone", func() error { return equal(len(s.node.find("leasehold-console")), 2) })
	s.load = startLoad(s.t, s.node)
	s.awaitProgress()
	// The reconcilers would write their own key again if Helm emptied the witness.
	s.run(`kubectl -n leasehold patch configmap leasehold-witness -p 'data: {marker: kept}'`)
}

func (s *site) upgradeChart() {
	for _, version := range []string{"v2", "v1"} {
		s.run(s.next("Upgrade and roll back"))
		s.awaitProgress()
		if out := s.run("lh version"); !strings.Contains(out, version) {
			s.t.Errorf("want %s, got %s", version, out)
		}
	}
}

func (s *site) changeSecret() {
	const logins = "SELECT string_agg(rolname, ' ') FROM pg_roles WHERE starts_with(rolname, 'lh_')"
	old := strings.Fields(s.db.query(logins))
	const heading = "Change the secret or the DSN"
	s.run(s.next(heading))
	s.write("fingerprint.yaml", "fingerprint: f00000000\n") // after a rollback, the file does not name the Secrets in use
	s.follow(heading)
	s.awaitProgress()
	if now := s.db.query(logins); len(strings.Fields(now)) != len(old) || strings.Contains(now, old[0]) {
		s.t.Errorf("the logins %s have become %s", old, now)
	}
	if secrets := s.run("kubectl -n leasehold get secrets -o name"); strings.Count(secrets, "leasehold-migrator") != 1 || !strings.Contains(secrets, "secret/bank") {
		s.t.Errorf("want only the new Secrets and the user's own:\n%s", secrets)
	}
}

func (s *site) breakConfiguration() {
	s.run(`helm upgrade leasehold deploy/helm -n leasehold --reset-then-reuse-values --set-literal 'config=worker: {slotz: 3}'
until grep -q slotz "$LOGS"/leasehold-migrate-*.log; do sleep 0.5; done
lh run list
helm rollback leasehold -n leasehold --wait`)
}

func (s *site) moveDatabase() {
	const heading = "Restore or move the database"
	printed := s.run(s.next(heading))
	closedAt := regexp.MustCompile(`(?m)^(?:heart)?beat\s+(\d+)`).FindStringSubmatch(printed)
	if closedAt == nil {
		s.t.Fatalf("no heartbeat was printed:\n%s", printed)
	}
	uninstall, install := s.blocks[heading][0], s.blocks[heading][1] // restoreDatabase runs them again
	s.run(uninstall)
	sql(s.t, s.db.servers[0], "postgres", "ALTER DATABASE leasehold RENAME TO moved", "CREATE DATABASE leasehold TEMPLATE moved OWNER shop")
	s.run(strings.TrimSpace(install) + " || (($? == 4))")
	s.run(`lh failover acknowledge --fenced --closed-at ` + closedAt[1] + ` --reason move
echo '{"task_id": "moved", "workflow": "welcome"}' | lh task create -f - --wait`)
}

func (s *site) restoreDatabase() {
	const heading = "Restore or move the database"
	s.run(s.next(heading))
	sql(s.t, s.db.servers[0], "postgres", "ALTER DATABASE leasehold RENAME TO backup", "CREATE DATABASE leasehold TEMPLATE backup OWNER shop")
	status := s.run(strings.TrimSpace(s.next(heading)) + " || (($? == 4))")
	if !strings.Contains(status, "next: deploy/k8s/recover.sh") {
		s.t.Errorf("the copy must be noticed:\n%s", status)
	}
	printed := s.run(s.next(heading))
	confirmation := regexp.MustCompile(`Question (\w+)\. Have the lost inputs`).FindStringSubmatch(printed)
	if confirmation == nil {
		s.t.Fatalf("the recovery asks for no confirmation:\n%s", printed)
	}
	if out := s.run("lh failover audit || true"); !strings.Contains(out, "audit.sh") {
		s.t.Errorf("the console's pod must refuse an audit:\n%s", out)
	}
	s.run(`lh failover answer ` + confirmation[1] + ` repeated --reason none
echo '{"task_id": "again", "workflow": "welcome"}' | lh task create -f - --wait`)
}

func (s *site) uninstallChart() {
	s.follow("Uninstall")
	if witness := s.run("kubectl -n leasehold get configmap leasehold-witness -o yaml"); !strings.Contains(witness, "marker: kept") || !strings.Contains(witness, "beat.json") {
		s.t.Errorf("the witness has lost its content:\n%s", witness)
	}
}
