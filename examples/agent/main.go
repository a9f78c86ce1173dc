// Command agent kills the worker of an agent in the middle of a refund, and then lets its model ask
// for the refund again. It checks that the payments service made exactly one.
package main

import (
	"bufio"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/devdb"
	"github.com/leasehold/leasehold/pkg/runner"
)

var (
	//go:embed leasehold.yaml
	configuration string
	//go:embed task.yaml
	task string
)

// The addresses in leasehold.yaml, which are replaced by free ones.
const paymentsAddress, scriptAddress = "127.0.0.1:8090", "127.0.0.1:8091"

// childVariable makes this program act as the leasehold command.
const childVariable = "AGENT_EXAMPLE_CHILD"

func main() {
	if os.Getenv(childVariable) != "" {
		os.Exit(command.Main(runner.Builtins()))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "agent:", err)
		os.Exit(1)
	}
}

// scene holds the database and the processes.
type scene struct {
	dir       string
	db        *devdb.DB
	processes []*exec.Cmd
}

func run(ctx context.Context, out io.Writer) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	var s scene
	if s.dir, err = os.MkdirTemp("", "leasehold-agent-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(s.dir)) }()
	if s.db, err = devdb.Start(ctx, devdb.Options{}); err != nil {
		return err
	}
	defer func() {
		cancel()
		for _, p := range s.processes {
			_ = p.Wait() // killed with ctx
		}
		err = errors.Join(err, s.db.Close())
	}()
	service, err := s.startPayments(ctx)
	if err != nil {
		return err
	}
	model, err := serveScript(ctx)
	if err != nil {
		return err
	}
	if strings.Contains(configuration, scriptAddress) {
		fmt.Fprintln(out, "The model is a script, not a language model. See examples/agent/leasehold.yaml.")
	}
	local := strings.NewReplacer(paymentsAddress, string(service), scriptAddress, model).Replace(configuration)
	if err := os.WriteFile(filepath.Join(s.dir, "leasehold.yaml"), []byte(local), 0o600); err != nil {
		return err
	}
	return s.play(ctx, out, service)
}

func (s *scene) play(ctx context.Context, out io.Writer, service payments) error {
	create := s.leasehold(ctx, "operator", "task", "create", "-f", "-")
	create.Stdin = strings.NewReader(task)
	if output, err := create.CombinedOutput(); err != nil {
		return fmt.Errorf("create the task: %w\n%s", err, output)
	}
	worker := s.role(ctx, "worker")
	for _, process := range []*exec.Cmd{worker, s.role(ctx, "dispatcher"), s.role(ctx, "reconciler")} {
		if _, err := s.start(process); err != nil {
			return err
		}
	}
	watch := s.leasehold(ctx, "operator", "run", "watch", "refund-4711", "--interval", "100ms")
	events, err := s.start(watch)
	if err != nil {
		return err
	}
	killed := false
	for lines := bufio.NewScanner(events); lines.Scan(); {
		// A line has the time, the kind of event, its subject and a detail.
		event := strings.Split(lines.Text(), "\t")
		if len(event) == 4 && (event[1] == "turn" || event[1] == "owner") {
			fmt.Fprintf(out, "%s %s: %s\n", event[1], event[2], event[3])
		}
		if !killed && len(event) == 4 && event[1] == "turn" && strings.Contains(event[3], "; payments.refund {") && !strings.Contains(event[3], "refused: ") {
			if err := s.replaceWorker(ctx, out, service, worker); err != nil {
				return err
			}
			killed = true
		}
	}
	if err := watch.Wait(); err != nil {
		return fmt.Errorf("the run did not succeed: %w", err)
	}
	n, err := service.refunds(ctx)
	fmt.Fprintln(out, "Refunds in the payments service's ledger:", n)
	if err == nil && n != 1 {
		err = errors.New("there must be exactly one refund")
	}
	return err
}

// replaceWorker kills the worker once the refund has taken effect, and then lets the service respond.
func (s *scene) replaceWorker(ctx context.Context, out io.Writer, service payments, worker *exec.Cmd) error {
	for tick := time.Tick(20 * time.Millisecond); ; <-tick {
		n, err := service.refunds(ctx)
		if err != nil {
			return err
		}
		if n > 0 {
			break
		}
	}
	fmt.Fprintln(out, "The refund has taken effect, and its response is pending. Killing the worker.")
	if err := worker.Process.Kill(); err != nil {
		return err
	}
	if _, err := service.send(ctx, http.MethodDelete, "/faults", ""); err != nil {
		return err
	}
	_, err := s.start(s.role(ctx, "worker"))
	return err
}

func (s *scene) role(ctx context.Context, role string) *exec.Cmd {
	return s.leasehold(ctx, role, "process", role, "--set", "http.listen=127.0.0.1:0", "--set", "log.level=error")
}

// leasehold returns a command that logs in as role. It ignores the user's own LEASEHOLD_ variables.
func (s *scene) leasehold(ctx context.Context, role string, args ...string) *exec.Cmd {
	self, err := os.Executable()
	cmd := exec.CommandContext(ctx, self, args...)
	cmd.Err = errors.Join(cmd.Err, err)
	cmd.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "LEASEHOLD_") }),
		childVariable+"=1", "LEASEHOLD_CONFIG="+filepath.Join(s.dir, "leasehold.yaml"), "LEASEHOLD_DATABASE_DSN="+s.db.DSN(role))
	return cmd
}

// start starts a process that ends with the example, and returns its output.
func (s *scene) start(cmd *exec.Cmd) (io.Reader, error) {
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil {
		s.processes = append(s.processes, cmd)
	}
	return out, err
}
