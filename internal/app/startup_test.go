package app

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/app/supervisor"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/sqltool"
)

const unreachableDSN = "postgres://dispatcher@127.0.0.1:1/nowhere"

// silentListener accepts connections, and never responds.
func silentListener(t *testing.T) net.Listener {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func TestProcessIsLiveWhileAFactoryWaits(t *testing.T) {
	t.Parallel()
	entered, proceed := make(chan struct{}), make(chan struct{})
	release := sync.OnceFunc(func() { close(proceed) })
	defer release()
	waiting := factories()
	build := waiting[0].New
	waiting[0].New = func(name string, cfg any, deps tools.Deps) (tools.Adapter, tools.Capabilities, error) {
		close(entered)
		<-proceed
		return build(name, cfg, deps)
	}
	free := silentListener(t)
	address := free.Addr().String()
	_ = free.Close()
	p := inProcess(t, Dispatcher(waiting), "--config", configFile(t, unreachableDSN), "--set", "http.listen="+address)
	select {
	case <-entered:
	case code := <-p.ended:
		t.Fatalf("exit code %d", code)
	case <-time.After(time.Minute):
		t.Fatal("the factory was not called")
	}

	if err := supervisor.Livez(address)(t.Context()); err != nil {
		t.Errorf("the process is not live: %v", err)
	}
	// `serve` restarts a child that has started, so it would otherwise restart one with a wrong configuration forever.
	if supervisor.Started(address)(t.Context()) == nil || supervisor.Readyz(address)(t.Context()) == nil {
		t.Error("the process counts as started or ready")
	}
	release()
	p.log.wait(t, "process started")
	if err := supervisor.Started(address)(t.Context()); err != nil {
		t.Errorf("the process has not started: %v", err)
	}
	p.signal(syscall.SIGTERM)
	if code := p.exit(t); code != ExitOK {
		t.Errorf("exit code %d", code)
	}
}

func TestWrongToolIsReportedBeforeABusyPort(t *testing.T) {
	t.Parallel()
	p := inProcess(t, Dispatcher(nil), "--config", configFile(t, unreachableDSN), "--set", "http.listen="+silentListener(t).Addr().String())
	if code := p.exit(t); code != ExitInvalid {
		t.Errorf("exit code %d:\n%s", code, p.log.text())
	}
}

// Each tool waits three seconds for its database.
func TestSQLToolsWaitForASilentDatabaseTogether(t *testing.T) {
	t.Parallel()
	dsn := wiretest.File(t, "dsn", []byte("postgres://shop@"+silentListener(t).Addr().String()+"/shop?sslmode=disable"))
	var text strings.Builder
	text.WriteString("tools:\n")
	for i := range 21 {
		fmt.Fprintf(&text, "- {name: rows%d, kind: sql, config: {dsn: {value_file: %q}, statement: SELECT}}\n", i, dsn)
	}
	cfg, err := config.Load(config.Options{File: wiretest.File(t, "leasehold.yaml", []byte(text.String()))})
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	registry, err := config.BuildRegistry(cfg, []tools.Factory{sqltool.Factory()}, tools.Deps{})
	if err != nil {
		t.Fatal(err)
	}
	defer registry.Close()
	if took := time.Since(began); took > 20*time.Second || len(registry.Names()) != 21 {
		t.Errorf("%d tools took %s", len(registry.Names()), took)
	}
}
