package cli_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/app/supervisor"
	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

// untilDatabase keeps what a command says, and stops the command once it waits for the database.
type untilDatabase struct {
	said strings.Builder
	stop context.CancelFunc
}

func (u *untilDatabase) Write(text []byte) (int, error) {
	if strings.Contains(string(text), "waiting for the database") {
		u.stop()
	}
	return u.said.Write(text)
}

func TestServeWarnsIfTheRolesGetTheOwnersKey(t *testing.T) {
	pair := wiretest.NewCA(t).Issue(t, "owner", time.Now().Add(time.Hour))
	server := "host=" + t.TempDir() // a folder without a server's socket
	t.Setenv("LEASEHOLD_SECRET", "a-secret-of-more-than-thirty-two-characters")
	t.Setenv("LEASEHOLD_DATABASE_DSN", server+" user=owner sslcert="+wiretest.File(t, "crt", pair.Cert)+" sslkey="+wiretest.File(t, "key", pair.Key))
	for _, command := range []string{"serve secrets", "serve --listen 127.0.0.1:0 --admin-listen 127.0.0.1:0"} {
		for setting, warns := range map[string]bool{"database.max_conns=4": true, "database.login_dsn=" + server: false} {
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			stderr := &untilDatabase{stop: stop}
			code := cli.Main(ctx, append(strings.Fields(command), "--set", setting), cli.Streams{Out: io.Discard, Err: stderr}, runner.Builtins())
			stop()
			if code != 0 || strings.Contains(stderr.said.String(), "the owner's TLS client key") != warns {
				t.Errorf("%s with %s exits with %d, and says: %s", command, setting, code, &stderr.said)
			}
		}
	}
}

func TestDevAndServeRefuseToLeaveToolsOut(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("LEASEHOLD_SECRET", "a-secret-of-more-than-thirty-two-characters")
	t.Setenv("LEASEHOLD_DATABASE_DSN", "host="+t.TempDir()+" user=owner") // a folder without a server's socket
	t.Setenv("LEASEHOLD_SENDERS_EXCEPT_TOOLS", "export")
	for _, command := range []string{"dev --ephemeral", "serve --listen 127.0.0.1:0 --admin-listen 127.0.0.1:0"} {
		ctx, stop := context.WithTimeout(t.Context(), 10*time.Second)
		stderr := &untilDatabase{stop: stop}
		code := cli.Main(ctx, strings.Fields(command), cli.Streams{Out: io.Discard, Err: stderr}, runner.Builtins())
		stop()
		if said := stderr.said.String(); code == 0 || !strings.Contains(said, "senders.except_tools") || !strings.Contains(said, "serves all tools") {
			t.Errorf("%s exits with %d, and says: %s", command, code, said)
		}
	}
}

func TestServeIsLiveWhileItChecksTheTools(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("LEASEHOLD_SECRET", "a-secret-of-more-than-thirty-two-characters")
	t.Setenv("LEASEHOLD_DATABASE_DSN", "host="+t.TempDir()+" user=owner") // a folder without a server's socket
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	admin := wiretest.ReserveAddress(t)
	probing := httptool.Factory()
	probing.New = func(string, any, tools.Deps) (tools.Adapter, tools.Capabilities, error) {
		return nil, tools.Capabilities{}, fmt.Errorf("live: %v", supervisor.Livez(admin)(ctx) == nil)
	}
	program := runner.Builtins()
	program.Tools = []tools.Factory{probing}
	file := wiretest.File(t, "leasehold.yaml", []byte("tools: [{name: t, kind: http, config: {url: 'http://127.0.0.1/'}}]"))
	stderr := &untilDatabase{stop: stop}
	code := cli.Main(ctx, []string{"serve", "--config", file, "--listen", "127.0.0.1:0", "--admin-listen", admin}, cli.Streams{Out: io.Discard, Err: stderr}, program)
	if said := stderr.said.String(); code != 2 || !strings.Contains(said, "live: true") {
		t.Errorf("serve exits with %d, and says: %s", code, said)
	}
}
