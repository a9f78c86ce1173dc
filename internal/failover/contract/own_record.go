package contract

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
)

// StateFolder returns the folder for a reconciler's heartbeat file: STATE_DIRECTORY, which systemd sets, or else Leasehold's part
// of the user's state folder. It returns "" for a user without a home.
func StateFolder() string {
	if folders := filepath.SplitList(os.Getenv("STATE_DIRECTORY")); len(folders) > 0 {
		return folders[0]
	}
	if state := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(state) {
		return filepath.Join(state, "leasehold")
	}
	if home, err := os.UserHomeDir(); err == nil {
		return filepath.Join(home, ".local", "state", "leasehold")
	}
	return ""
}

// MissingFromFile returns the number of a heartbeat that the database c lacks, and that a reconciler has recorded in folder. It
// returns 0 if there is none. address is that of the reconciler's DSN.
func MissingFromFile(ctx context.Context, folder, address string, c store.Contract) int64 {
	own := ownRecord{folder: folder, address: address, log: slog.New(slog.DiscardHandler)}
	if b := own.newest(ctx, c); lacks(c, b) || own.last.AcceptedAt.After(c.AcceptedAt) {
		return b.Number
	}
	return 0
}

// record is a heartbeat, with the gate's time of acceptance when it was committed.
type record struct {
	store.Beat

	AcceptedAt time.Time `json:"accepted_at"`
}

// after reports whether r is later than other. The acceptance counts first, because an operator who recovers with only a DSN
// cannot know the incarnations and numbers that the lost history has used.
func (r record) after(other record) bool {
	if !r.AcceptedAt.Equal(other.AcceptedAt) {
		return r.AcceptedAt.After(other.AcceptedAt)
	}
	return newer(r.Beat, other.Beat)
}

// ownRecord keeps the newest heartbeat of a Keeper without a witness, in memory and in a file. Reconcilers that share the
// folder share the file. Unlike a witness, a file that cannot be used stops nothing: the memory then stands alone.
type ownRecord struct {
	folder, address string
	log             *slog.Logger

	name    string // of the file of the database that last belongs to
	last    record
	failing bool // the last write has failed
}

// newest returns the newest recorded heartbeat of the database c. It is zero if there is none, or if an acceptance has superseded it.
func (o *ownRecord) newest(ctx context.Context, c store.Contract) store.Beat {
	// A copy of the disk inherits the system identifier and the OIDs. With the address, a copy beside the original has its own file.
	name := fmt.Sprintf("heartbeat-%s-%s-%.8x.json", c.Known.System, c.OIDs, sha256.Sum256([]byte(o.address)))
	if name != o.name {
		o.name, o.last = name, record{}
		o.log.DebugContext(ctx, "no witness is configured, so heartbeats are kept in a file", "folder", o.folder, "file", name)
	}
	if stored := o.read(); stored.after(o.last) {
		o.last = stored
	}
	if o.last.AcceptedAt.Before(c.AcceptedAt) {
		return store.Beat{}
	}
	return o.last.Beat
}

// read returns the file's record. That of an unreadable file is zero, so the file vouches for nothing.
func (o *ownRecord) read() record {
	var r record
	content, err := os.ReadFile(filepath.Join(o.folder, o.name))
	if o.folder == "" || err != nil || json.Unmarshal(content, &r) != nil {
		return record{}
	}
	return r
}

// add records a heartbeat of the database that was last passed to newest.
func (o *ownRecord) add(ctx context.Context, r record) {
	if r.after(o.last) {
		o.last = r
	}
	err := o.write()
	if err != nil && !o.failing {
		o.log.WarnContext(ctx, "heartbeats are kept only in memory, so a restart of the database while no reconciler runs needs an operator",
			"error", err, "fix", "set STATE_DIRECTORY to a writable folder on a lasting disk, or configure a witness")
	}
	o.failing = err != nil
}

func (o *ownRecord) write() error {
	if o.folder == "" {
		return errors.New("this user has no home")
	}
	if err := os.MkdirAll(o.folder, 0o700); err != nil {
		return err
	}
	path := filepath.Join(o.folder, o.name)
	lock, err := lockBeside(path)
	if err != nil {
		return err
	}
	defer lock.Close()
	if !o.last.after(o.read()) {
		return nil
	}
	content, err := json.Marshal(o.last)
	if err != nil {
		return err
	}
	return replace(path, append(content, '\n'))
}
