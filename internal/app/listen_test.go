package app

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
)

func TestProcessListensOnlyOnItsLoopbackAdminPortByDefault(t *testing.T) {
	t.Parallel()
	for _, role := range []config.Role{config.RoleWorker, config.RoleDispatcher, config.RoleReconciler} {
		if got := config.Default().HTTP.Address(role); !strings.HasPrefix(got, "127.0.0.1:") {
			t.Errorf("by default the %s listens on %s", role, got)
		}
		t.Run(string(role), func(t *testing.T) {
			t.Parallel()
			db := pgtest.New(t)
			p := child(t, role, "--config", configFile(t, db.DSN(string(role))))
			until(t, p.url(t)+"/readyz", 200, "ready")
			pid, ok := p.log.wait(t, "process started")["pid"].(float64)
			if !ok {
				t.Fatal("the process does not say its number")
			}
			want := strings.TrimPrefix(p.url(t), "http://")
			if got := listening(t, int(pid)); len(got) != 1 || got[0] != want {
				t.Errorf("it listens on %v, want %s alone", got, want)
			}
			p.signal(os.Interrupt)
			if code := p.exit(t); code != 0 {
				t.Errorf("exit code %d", code)
			}
		})
	}
}

// listening returns the TCP addresses on which a process listens.
func listening(t *testing.T, pid int) []string {
	t.Helper()
	sockets := map[string]bool{}
	links, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	if err != nil || len(links) == 0 {
		t.Fatalf("open files of %d: %v, %v", pid, links, err)
	}
	for _, link := range links {
		to, err := os.Readlink(link)
		if err != nil {
			continue // the descriptor has been closed
		}
		if inode, ok := strings.CutPrefix(to, "socket:["); ok {
			sockets[strings.TrimSuffix(inode, "]")] = true
		}
	}
	const listens = "0A"
	var found []string
	for _, table := range []string{"tcp", "tcp6"} {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", pid, table))
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range regexp.MustCompile(`(?m)^ *\d+: .*$`).FindAllString(string(text), -1) {
			if f := strings.Fields(line); f[3] == listens && sockets[f[9]] {
				found = append(found, address(t, f[1]))
			}
		}
	}
	return found
}

// address parses an address from /proc/net/tcp, where each 32-bit word is byte-swapped.
func address(t *testing.T, text string) string {
	t.Helper()
	host, port, _ := strings.Cut(text, ":")
	var ip []byte
	for i := 0; i+8 <= len(host); i += 8 {
		word, err := strconv.ParseUint(host[i:i+8], 16, 32)
		if err != nil {
			t.Fatal(err)
		}
		ip = append(ip, byte(word), byte(word>>8), byte(word>>16), byte(word>>24))
	}
	number, err := strconv.ParseUint(port, 16, 16)
	if err != nil {
		t.Fatal(err)
	}
	parsed, _ := netip.AddrFromSlice(ip)
	return netip.AddrPortFrom(parsed.Unmap(), uint16(number)).String()
}
