package main

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// asProgram is the variable that makes the test binary run main.
const asProgram = "ORDER_TEST_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		main()
		return
	}
	// The reconciler then keeps its heartbeats in memory, and not in the user's state folder.
	if err := os.Setenv("STATE_DIRECTORY", os.DevNull); err != nil {
		panic(err)
	}
	m.Run()
}

func TestSIGTERMStopsTheProgramInOrder(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Args[0])
	cmd.Env = append(os.Environ(), asProgram+"=1")
	var said strings.Builder
	cmd.Stderr = &said
	out, err := cmd.StdoutPipe()
	if err := cmp.Or(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "Ship the piano?") {
			_ = cmd.Process.Signal(syscall.SIGTERM) // Wait reports an early exit
		}
	}
	// main prints this error only after the roles have drained.
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 1 || !strings.Contains(said.String(), "context canceled") {
		t.Errorf("%v\n%s", err, &said)
	}
}

func TestProgramShipsOrRefunds(t *testing.T) {
	t.Parallel()
	for answer, want := range map[string]string{"y": "shipped as parcel-1", "n": `refund "payment-1"`} {
		t.Run(answer, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			output, out := io.Pipe()
			go func() { out.CloseWithError(run(ctx, strings.NewReader(answer), out)) }()
			printed, err := io.ReadAll(output)
			if got := string(printed); err != nil || !strings.HasPrefix(got, "charge 900\nShip the piano?") || !strings.Contains(got, want) {
				t.Errorf("%v\n%s", err, got)
			}
		})
	}
}
