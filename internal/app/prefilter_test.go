package app

import (
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
)

func TestRedisOutageKeepsTheLogInJSON(t *testing.T) {
	t.Parallel()
	socket := t.TempDir() + "/redis" // nothing listens there
	p := child(t, config.RoleWorker, "--config", configFile(t, pgtest.New(t).DSN("worker"),
		"log: {level: debug}", "worker: {prefilter: {url: 'unix://"+socket+"'}}"))
	p.log.wait(t, "prefilter is unavailable")
	p.signal(syscall.SIGTERM)
	if code := p.exit(t); code != ExitOK || p.log.text() != "" {
		t.Errorf("exit code %d; lines that are not JSON:\n%s", code, p.log.text())
	}
}
