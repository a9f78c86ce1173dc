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
	"github.com/leasehold/leasehold/internal/contract"
)

func lossless(command ...string) contract.Config {
	return ContractConfig(config.Contract{Reopen: "lossless", FencedCommand: command})
}

// What the operator's command says decides whether a promoted server is opened without
// a person: only its success proves anything.
func TestOnlyASuccessfulCommandProvesThatTheOldPrimaryIsFenced(t *testing.T) {
	t.Parallel()
	if ContractConfig(config.Contract{Reopen: "manual", FencedCommand: []string{"true"}}).ReopenLossless {
		t.Error("a server is reopened by itself where that is a person's")
	}
	for name, c := range map[string]struct {
		command []string
		want    string // in the error; "" none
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

// It is asked about twice a second until it succeeds: what it leaves behind adds up.
func TestACommandThatDoesNotAnswerIsEndedWithAllThatItStarted(t *testing.T) {
	t.Parallel()
	held := filepath.Join(t.TempDir(), "held")
	if err := syscall.Mkfifo(held, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	answer := make(chan error, 1)
	go func() { answer <- lossless("sh", "-c", "tail -f /dev/null >"+held+" & wait").Fenced(ctx) }()
	child, err := os.Open(held) // there is one now
	if err != nil {
		t.Fatal(err)
	}
	defer child.Close()
	stop()
	if err := <-answer; err == nil {
		t.Error("a command that was broken off proves something")
	}
	if err := child.SetReadDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(child); err != nil { // until nobody holds it
		t.Errorf("what it started is still there: %v", err)
	}
}
