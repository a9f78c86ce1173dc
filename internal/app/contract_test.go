package app

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/failover/contract"
)

func lossless(command ...string) contract.Config {
	return ContractConfig(config.Contract{Reopen: "lossless", FencedCommand: command})
}

// The command decides whether a promoted server reopens without an operator.
func TestOnlyASuccessfulCommandProvesThatTheOldPrimaryIsFenced(t *testing.T) {
	t.Parallel()
	if ContractConfig(config.Contract{Reopen: "manual", FencedCommand: []string{"true"}}).ReopenLossless {
		t.Error("ReopenLossless is set although reopen is manual")
	}
	for name, c := range map[string]struct {
		command []string
		want    string // expected in the error; "" for no error
	}{
		"fenced":       {[]string{"sh", "-c", `test "$1" = db-1`, "sh", "db-1"}, ""},
		"not fenced":   {[]string{"sh", "-c", "echo db-1 has power; exit 3"}, "exit status 3: db-1 has power"},
		"no command":   {nil, "is not set"},
		"no such file": {[]string{filepath.Join(t.TempDir(), "fence")}, "no such file"},
	} {
		cfg := lossless(c.command...)
		err := cfg.Fenced(t.Context())
		if !cfg.ReopenLossless || (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestPlatformFencesDoesNotOverrideACommand(t *testing.T) {
	t.Parallel()
	c := config.Contract{Reopen: "lossless", PlatformFences: true}
	if err := ContractConfig(c).Fenced(t.Context()); err != nil {
		t.Errorf("without a command: %v", err)
	}
	c.FencedCommand = []string{"false"}
	if err := ContractConfig(c).Fenced(t.Context()); err == nil {
		t.Error("the failing command was ignored")
	}
}

// The command runs about twice a second until it succeeds, so orphans would accumulate.
func TestCancelledFencedCommandIsKilledWithItsChildren(t *testing.T) {
	t.Parallel()
	held := filepath.Join(t.TempDir(), "held")
	if err := syscall.Mkfifo(held, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	answer := make(chan error, 1)
	go func() { answer <- lossless("sh", "-c", "tail -f /dev/null >"+held+" & wait").Fenced(ctx) }()
	child, err := os.Open(held) // blocks until the child has opened the FIFO
	if err != nil {
		t.Fatal(err)
	}
	defer child.Close()
	stop()
	if err := <-answer; err == nil {
		t.Error("a cancelled command counts as proof")
	}
	if err := child.SetReadDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(child); err != nil { // returns when the child has exited
		t.Errorf("what it started is still there: %v", err)
	}
}
