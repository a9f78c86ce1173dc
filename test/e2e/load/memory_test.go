//go:build release && linux

package load_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

const memoryCap = 512 << 20

// startCapped starts a process whose allocations the kernel refuses beyond memoryCap. The limit also
// counts unused thread stacks, so the number of threads must not depend on the machine.
func startCapped(t *testing.T, w *lab.World, role string, options ...lab.Option) *lab.Process {
	t.Helper()
	p := w.Start(role, append(options, lab.LongLeases(), lab.Env("GOMAXPROCS=2"))...)
	if err := unix.Prlimit(p.PID(), unix.RLIMIT_DATA, &unix.Rlimit{Cur: memoryCap, Max: memoryCap}, nil); err != nil {
		t.Fatal(err)
	}
	return p.Ready()
}

func checkPeakMemory(t *testing.T, role string, p *lab.Process) {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	if err != nil {
		t.Fatalf("the %s exited: %v", role, err)
	}
	for _, field := range []string{"VmHWM:", "VmData:"} {
		_, value, _ := strings.Cut(string(status), field)
		var kib int
		if _, err := fmt.Sscan(value, &kib); err != nil || kib<<10 > memoryCap {
			t.Errorf("the %s is not within the cap: %v", role, err)
		}
		t.Logf("%s %s %d MiB", role, field, kib>>10)
	}
}

func TestWidePlanFailsWithinTheMemoryCap(t *testing.T) {
	const calls = 300
	response := []byte(`{"text":"` + strings.Repeat("x", 4<<20-100) + `"}`)
	for _, c := range []struct {
		name, parkAfter string
		parks           bool
	}{{"waiting", "10m", false}, {"replayed", "10ms", true}} {
		t.Run(c.name, func(t *testing.T) {
			remote := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(response) }))
			t.Cleanup(remote.Close)
			w := labtest.New(t, &programs)
			w.AddToolAt("fetch", remote.URL, tools.ClassNone, func(cfg map[string]any) {
				cfg["timeout"], cfg["connect_timeout"] = "20s", "10s"
				delete(cfg, "capabilities")
			})
			steps := make([]lab.Step, calls)
			for i := range steps {
				steps[i] = lab.Step{ID: fmt.Sprint("s", i), Tool: "fetch"}
			}
			worker := startCapped(t, w, "worker", lab.Set("worker.park_after", c.parkAfter))
			run := w.Submit(store.NewTask{Input: lab.Plan(steps...)})
			if c.parks {
				w.Until("the run parks", func() bool { return w.Number(`SELECT count(*) FROM leasehold.run_waits`) > 0 })
			}
			dispatcher := startCapped(t, w, "dispatcher")
			w.Within(10*time.Minute, 200*time.Millisecond, "the run fails", func() bool {
				return worker.Gone() || dispatcher.Gone() || w.Run(run).Status == string(protocol.RunFailed)
			})
			checkPeakMemory(t, "worker", worker)
			checkPeakMemory(t, "dispatcher", dispatcher)
			if failure := w.Text(`SELECT failure::text FROM leasehold.agent_runs`); !strings.Contains(failure, "limit of 64 MiB") {
				t.Errorf("failure = %s", failure)
			}
			unsent := w.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'cancelled'`)
			t.Logf("%d of %d calls were not sent", unsent, calls)
			if !c.parks && unsent == 0 {
				t.Error("the run failed only after its last call")
			}
		})
	}
}
