package docs_test

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// runMarkdown runs the code blocks of markdown in one shell, in an empty folder, and returns the output.
func runMarkdown(t *testing.T, markdown string, environ []string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "--norc", "-c", script(t, markdown))
	// A process group lets a timeout stop the background jobs too.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 30 * time.Second
	cmd.Dir = t.TempDir()
	cmd.Env = environ
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Logf("%s", out)
	return string(out)
}

// userEnviron is the environment after the README's install step. It names no database.
func userEnviron(t *testing.T) []string {
	t.Helper()
	environ := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "LEASEHOLD_") })
	return append(environ,
		"LEASEHOLD="+programs.Root, "GOWORK=off",
		"PATH="+programs.Folder(t, "leasehold", "payments")+":"+os.Getenv("PATH"),
		// The module cache holds the dependencies, already verified.
		"GOPROXY=file://"+goEnv(t, "GOMODCACHE")+"/cache/download,"+goEnv(t, "GOPROXY"), "GOSUMDB=off")
}
