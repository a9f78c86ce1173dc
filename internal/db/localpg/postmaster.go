package localpg

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// postmasterReady reads the server's status from the eighth line of the pid file, as pg_ctl does.
func postmasterReady(data string) bool {
	content, err := os.ReadFile(filepath.Join(data, "postmaster.pid"))
	if err != nil {
		return false
	}
	lines := strings.Split(string(content), "\n")
	return len(lines) >= 8 && strings.TrimSpace(lines[7]) == "ready"
}

// awaitPredecessor waits until no earlier server uses the data directory, and removes a stale pid file. An earlier server can still
// be alive if its program has just been killed and its supervisor is stopping it. A stale file must go, because PostgreSQL refuses
// to start if another process of the same user has that pid, as can happen after a reboot.
func awaitPredecessor(ctx context.Context, data string) error {
	ctx, cancel := context.WithTimeout(ctx, stopLimit)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		pid := readPid(data)
		if pid == 0 {
			return nil
		}
		if !servesData(ctx, pid, data) {
			if err := os.Remove(filepath.Join(data, "postmaster.pid")); err != nil && !os.IsNotExist(err) {
				return fmt.Errorf("remove stale pid file: %w", err)
			}
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: PostgreSQL with pid %d runs in %s", ErrInUse, pid, data)
		case <-tick.C:
		}
	}
}

// servesData reports whether process pid is the postmaster of the data directory. On Linux, it checks that data is the
// process's working directory. If that cannot be read, as on other systems, any process named postgres counts. This
// errs on the side of keeping the pid file.
func servesData(ctx context.Context, pid int, data string) bool {
	if err := syscall.Kill(pid, 0); errors.Is(err, syscall.ESRCH) {
		return false
	}
	proc := filepath.Join("/proc", strconv.Itoa(pid))
	if cwd, err := os.Readlink(filepath.Join(proc, "cwd")); err == nil {
		real, err := filepath.EvalSymlinks(data)
		return err == nil && cwd == real
	}
	if name, err := os.ReadFile(filepath.Join(proc, "comm")); err == nil {
		return strings.TrimSpace(string(name)) == "postgres"
	}
	out, err := exec.CommandContext(ctx, "ps", "-o", "comm=", "-p", strconv.Itoa(pid)).Output()
	return err == nil && strings.Contains(string(out), "postgres")
}

// logTail returns the end of the server's log since an offset. Only the log says why a start
// failed.
func logTail(path string, from int64) string {
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	const most = 4096
	if info, err := file.Stat(); err == nil && info.Size()-from > most {
		from = info.Size() - most
	}
	text := make([]byte, most)
	n, _ := file.ReadAt(text, from) // a short read is expected
	if n == 0 {
		return ""
	}
	return "\n" + strings.TrimSpace(string(text[:n]))
}
