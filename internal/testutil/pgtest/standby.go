package pgtest

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/localpg"
)

// Replicated returns the settings for [NewPrivate] that [DB.Standby] needs.
func Replicated() map[string]string {
	return map[string]string{
		"wal_level": "replica", "max_wal_senders": "4", "hot_standby": "on", "wal_keep_size": "256MB",
		"wal_receiver_status_interval": "100ms", "wal_retrieve_retry_interval": "100ms", "max_connections": "100",
	}
}

// Standby creates a hot standby with pg_basebackup and returns when it accepts queries. db must be
// a private server with the [Replicated] settings. The standby stops when the test ends.
func (db *DB) Standby(t testing.TB) *localpg.Cluster {
	t.Helper()
	return db.StandbyWith(t, nil)
}

// StandbyWith is like Standby, with further settings.
func (db *DB) StandbyWith(t testing.TB, settings map[string]string) *localpg.Cluster {
	t.Helper()
	return db.backup(t, "--write-recovery-conf").start(t, settings)
}

// Backup is a copy of a server's files.
type Backup struct {
	bin  localpg.Binaries
	root string
}

// Backup takes a base backup of db's server, to be restored later.
func (db *DB) Backup(t testing.TB) Backup {
	t.Helper()
	return db.backup(t)
}

func (db *DB) backup(t testing.TB, more ...string) Backup {
	t.Helper()
	bin := db.Cluster.Binaries()
	root, err := os.MkdirTemp("", "leasehold-standby-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(root) }) // a leftover temporary directory is harmless
	if err := os.Chmod(root, 0o755); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	data := filepath.Join(root, "data")
	out, err := exec.CommandContext(ctx, filepath.Join(bin.Dir, "pg_basebackup"), append(more, "--pgdata", data,
		"--wal-method=stream", "--checkpoint=fast", "--no-sync",
		"--dbname", db.Cluster.DSN("postgres", localpg.Superuser))...).CombinedOutput()
	if err != nil {
		t.Fatalf("run pg_basebackup: %v: %s", err, out)
	}
	for name, content := range map[string]string{"superuser.password": db.Cluster.Password(), "postgres.log": ""} {
		if err := os.WriteFile(filepath.Join(root, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := chownLike(root, filepath.Join(db.Cluster.Dir(), "data")); err != nil {
		t.Fatalf("hand the standby's files over: %v", err)
	}
	return Backup{bin, root}
}

// chownLike gives the files below root the same owner as like. If the test runs as root, that is an
// unprivileged user.
func chownLike(root, like string) error {
	info, err := os.Stat(like)
	if err != nil {
		return fmt.Errorf("look at the owner: %w", err)
	}
	owner := info.Sys().(*syscall.Stat_t)
	return filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || path == root {
			return err
		}
		return os.Lchown(path, int(owner.Uid), int(owner.Gid))
	})
}

// Start starts a server from the backup and stops it when the test ends.
func (b Backup) Start(t testing.TB) *localpg.Cluster {
	t.Helper()
	return b.start(t, nil)
}

func (b Backup) start(t testing.TB, settings map[string]string) *localpg.Cluster {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cluster, err := b.open(ctx, 0, settings)
	if err != nil {
		t.Fatalf("start on a backup: %v", err)
	}
	t.Cleanup(func() {
		if err := cluster.Stop(context.Background()); err != nil {
			t.Errorf("stop the server of a backup: %v", err)
		}
	})
	return cluster
}

// Recover is like Start, but recovers with the given settings, such as restore_command and
// recovery_target_name. The caller must check whether recovery has reached its target.
func (b Backup) Recover(t testing.TB, recovery map[string]string) *localpg.Cluster {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := os.WriteFile(filepath.Join(b.root, "data", "recovery.signal"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := chownLike(b.root, filepath.Join(b.root, "data")); err != nil {
		t.Fatalf("hand the server's files over: %v", err)
	}
	cluster, err := b.open(ctx, 0, recovery)
	if err != nil {
		t.Fatalf("recover from a backup: %v", err)
	}
	t.Cleanup(func() {
		if err := cluster.Stop(context.Background()); err != nil {
			t.Errorf("stop the server of a recovery: %v", err)
		}
	})
	return cluster
}

// Open starts a server from the backup on port, or on a free port if it is 0. The caller stops it.
func (b Backup) Open(ctx context.Context, port int) (*localpg.Cluster, error) {
	return b.open(ctx, port, nil)
}

func (b Backup) open(ctx context.Context, port int, more map[string]string) (*localpg.Cluster, error) {
	settings := maps.Clone(Replicated())
	settings["fsync"] = "off"
	delete(settings, "wal_level")
	delete(settings, "wal_keep_size")
	maps.Copy(settings, more)
	return localpg.Start(ctx, localpg.Options{Binaries: b.bin, Dir: b.root, Port: port, Settings: settings})
}
