// Command demo shows how Leasehold recovers from failures.
//
// It starts a private PostgreSQL, the three Leasehold roles and a payments service, each in its own
// process. It injects the faults in scenarios.go and prints what happens. Then it compares
// Leasehold's ledger with that of the payments service.
//
// The last line of output is a JSON summary. The exit code is 1 if an effect was duplicated or
// lost, or if a scenario did not end as expected. No process outlives the demo, even after Ctrl-C.
package main

import (
	"cmp"
	"context"
	_ "embed"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/leasehold/leasehold/pkg/devdb"
	"github.com/leasehold/leasehold/test/lab"
)

// timeLimit bounds the demo, not counting the build.
const timeLimit = 115 * time.Second

//go:embed demo.yaml
var config string

func main() {
	bin := flag.String("bin", "", "folder with worker, dispatcher, reconciler, leasehold and payments; empty builds them")
	keep := flag.String("keep", "", "folder to keep configuration and logs in; if empty, they are deleted after a successful demo")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	color := term.IsTerminal(int(os.Stdout.Fd())) && os.Getenv("NO_COLOR") == ""
	err := run(ctx, &timeline{out: os.Stdout, color: color}, *bin, *keep)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out *timeline, bin, keep string) error {
	programs, err := findPrograms(ctx, bin)
	if err != nil {
		return err
	}
	dir := keep
	if dir == "" {
		dir, err = os.MkdirTemp("", "leasehold-demo-")
	} else {
		err = os.MkdirAll(dir, 0o755)
	}
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeoutCause(ctx, timeLimit, fmt.Errorf("the demo took longer than %s", timeLimit))
	defer cancel()
	// As in a test, a step that fails calls t.Fatal, which skips the remaining steps.
	t := lab.NewStandalone(ctx, io.Discard)
	t.Do(func() {
		d := start(t, programs, dir, out)
		d.normalOperation()
		d.frozenWorker()
		d.killedDispatcher()
		d.cancelledRun()
		d.lostResponse()
		d.repeatedOrder()
		d.compareLedgers(t.Err)
	})
	t.Close()

	if t.Err() == nil && keep == "" {
		return os.RemoveAll(dir)
	}
	fmt.Fprintln(os.Stderr, "demo: configuration and logs are in", dir)
	return cmp.Or(context.Cause(ctx), t.Err())
}

// findPrograms checks that bin has all programs. If bin is empty, it builds them.
func findPrograms(ctx context.Context, bin string) (_ *lab.Programs, err error) {
	programs := &lab.Programs{Dir: bin, Prebuilt: bin != "", Extra: []string{"./examples/payments"}, Fast: true}
	if bin == "" {
		if programs.Root, err = lab.ModuleRoot(); err != nil {
			return nil, err
		}
	}
	for _, name := range []string{"worker", "dispatcher", "reconciler", "leasehold", "payments"} {
		if _, err := programs.Path(ctx, name); err != nil {
			return nil, err
		}
	}
	return programs, nil
}

// demo is a running installation.
type demo struct {
	*lab.World
	*timeline
	dir                string // holds the configuration and logs
	payments           lab.Payments
	worker, dispatcher *lab.Process
	started            map[string]int // number of processes by role
	staleWrites        int            // calls of frozen workers that the database refused
}

// database adapts devdb.DB to lab.Database.
type database struct{ *devdb.DB }

func (db database) DSN(role string) string {
	if role == "superuser" {
		role = "migrator"
	}
	return db.DB.DSN(role)
}

// start starts the database, the payments service and one process of each role.
func start(t lab.T, programs *lab.Programs, dir string, out *timeline) *demo {
	out.began, out.printed = time.Now(), map[event]bool{}
	out.say("demo", plain, "starting a private PostgreSQL")
	db, err := devdb.Start(t.Context(), devdb.Options{})
	if err != nil {
		t.Fatalf("start PostgreSQL: %v", err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Errorf("stop PostgreSQL: %v", err)
		}
	})

	d := &demo{World: lab.NewWorld(t, database{db}, programs), timeline: out, dir: dir, started: map[string]int{}}
	d.payments = d.StartPayments(filepath.Join(dir, "payments.jsonl"))
	d.saveLog(d.payments.Process)
	d.say("demo", plain, "an independent payments service runs on %s", d.payments.URL)

	d.writeFile("demo.yaml", strings.ReplaceAll(config, "PAYMENTS_URL", d.payments.URL))
	d.worker, d.dispatcher = d.startRole("worker"), d.startRole("dispatcher")
	d.startRole("reconciler")
	return d
}

// startRole starts a process with a name such as worker-2, and waits until it is ready.
func (d *demo) startRole(role string) *lab.Process {
	d.started[role]++
	p := d.Start(role, lab.Named(fmt.Sprint(role, "-", d.started[role])), lab.WithFile(filepath.Join(d.dir, "demo.yaml")))
	d.saveLog(p)
	p.Ready()
	d.say("demo", plain, "%s is ready", p.Name)
	return p
}

// saveLog writes the log of a process to a file when the demo ends.
func (d *demo) saveLog(p *lab.Process) {
	d.T.Cleanup(func() { d.writeFile(p.Name+".log", strings.Join(p.Log(), "\n")+"\n") })
}

func (d *demo) writeFile(name, content string) {
	if err := os.WriteFile(filepath.Join(d.dir, name), []byte(content), 0o600); err != nil {
		d.T.Fatal(err)
	}
}
