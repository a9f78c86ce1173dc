package pgtest

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// ServeTLS makes a private server use this PEM certificate and key for new connections.
func (db *DB) ServeTLS(t testing.TB, cert, key []byte) {
	t.Helper()
	conn := db.Conn(t, "superuser")
	var dir string
	var loaded time.Time
	if err := conn.QueryRow(t.Context(), `SELECT current_setting('data_directory'), pg_conf_load_time()`).Scan(&dir, &loaded); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(dir)
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string][]byte{"server.crt": cert, "server.key": key} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chown(path, int(info.Sys().(*syscall.Stat_t).Uid), -1); err != nil {
			t.Fatal(err)
		}
	}
	for _, sql := range []string{`ALTER SYSTEM SET ssl = on`, `SELECT pg_reload_conf()`} {
		if _, err := conn.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	// The server signals its sessions while it reloads, and accepts connections only afterwards.
	for limit, reloaded := time.After(time.Minute), false; !reloaded; {
		select {
		case <-limit:
			t.Fatal("the server did not reload its configuration")
		case <-time.After(10 * time.Millisecond):
		}
		if err := conn.QueryRow(t.Context(), `SELECT pg_conf_load_time() > $1`, loaded).Scan(&reloaded); err != nil {
			t.Fatal(err)
		}
	}
}
