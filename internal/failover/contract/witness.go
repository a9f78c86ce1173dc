package contract

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Witness stores the newest acknowledged heartbeat outside the database. It never moves backward.
// Heartbeats are ordered by incarnation, then by number.
type Witness interface {
	// Read returns the stored heartbeat, or the zero value if there is none.
	Read() (store.Beat, error)
	// Advance durably stores b, unless the stored heartbeat is newer. It returns the newer one.
	Advance(b store.Beat) (store.Beat, error)
}

// File is a witness stored in a file. Processes on several machines need a shared file system with
// working locks, such as NFSv4 or a cluster file system. It is safe for concurrent use, also by
// several processes. Different users can share it through a group that may write its directory.
type File struct{ path string }

// NewFile returns a witness at path. The first heartbeat creates the file. Its directory must
// exist.
func NewFile(path string) *File { return &File{path} }

// Read implements Witness.
func (f *File) Read() (store.Beat, error) {
	content, err := os.ReadFile(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		// A missing directory means an unmounted file system, not an empty witness.
		if _, err := os.Stat(filepath.Dir(f.path)); err != nil {
			return store.Beat{}, fmt.Errorf("read witness: %w", err)
		}
		return store.Beat{}, nil
	}
	if err != nil {
		return store.Beat{}, fmt.Errorf("read witness: %w", err)
	}
	var b store.Beat
	if err := json.Unmarshal(content, &b); err != nil {
		return store.Beat{}, fmt.Errorf("read witness %s: %w", f.path, err)
	}
	return b, nil
}

// Advance implements Witness. A lock file makes the comparison and the write atomic. Readers see
// either the old or the new content.
func (f *File) Advance(b store.Beat) (_ store.Beat, err error) {
	lock, err := lockBeside(f.path)
	if err != nil {
		return store.Beat{}, fmt.Errorf("lock witness: %w", err)
	}
	defer lock.Close()
	now, err := f.Read()
	if err != nil {
		return store.Beat{}, err
	}
	if newer(now, b) {
		return now, nil
	}
	b.TopEpoch = max(b.TopEpoch, now.TopEpoch)
	content, err := json.MarshalIndent(b, "", "  ")
	if err != nil {
		return store.Beat{}, fmt.Errorf("write witness: %w", err)
	}
	if err := replace(f.path, append(content, '\n')); err != nil {
		return store.Beat{}, fmt.Errorf("write witness: %w", err)
	}
	return b, nil
}

// lockBeside waits for the lock of the file at path. Closing the result releases it.
func lockBeside(path string) (*os.File, error) {
	lock, err := openShared(path + ".lock")
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// replace writes a file atomically. A power failure cannot leave partial content.
func replace(path string, content []byte) error {
	// A process of another user may have crashed and left a draft that this one cannot open.
	if err := os.Remove(path + ".new"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	draft, err := openShared(path + ".new")
	if err != nil {
		return err
	}
	_, err = draft.Write(content)
	if err := errors.Join(err, draft.Sync(), draft.Close()); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// openShared opens or creates a file for writing. If a group may write the directory, it gives that group
// access to the file too, whatever the umask. The group gains nothing, since it could replace the file.
func openShared(path string) (*os.File, error) {
	dir, err := os.Stat(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	// Do not follow a symlink. A member of the group could plant one, to have another file made group-writable below.
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR|syscall.O_NOFOLLOW, 0o644)
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("%w (every user of the witness needs a group that may write its directory)", err)
	}
	if err != nil {
		return nil, err
	}
	// In a sticky directory, such as /tmp, only a file's owner can replace it.
	groupWrites := dir.Mode()&0o020 != 0 && dir.Mode()&fs.ModeSticky == 0
	// Ignore failures of Chown and Chmod. Only the file's owner may call them, some file systems refuse them, and this process
	// can already write the file.
	if owner, ok := dir.Sys().(*syscall.Stat_t); ok && groupWrites && file.Chown(-1, int(owner.Gid)) == nil {
		_ = file.Chmod(0o664)
	}
	return file, nil
}

// newer reports whether a is later than b.
func newer(a, b store.Beat) bool {
	if a.Incarnation != b.Incarnation {
		return a.Incarnation > b.Incarnation
	}
	return a.Number > b.Number
}

// Reserve records the next incarnation in the witness before the database adopts it. From then on,
// no process uses a database of an earlier incarnation. It returns the new incarnation and the last
// heartbeat of the old one. Without a witness, it returns seen + 1.
func Reserve(w Witness, seen protocol.Incarnation) (protocol.Incarnation, store.Beat, error) {
	if w == nil {
		return seen + 1, store.Beat{}, nil
	}
	highWater, err := w.Read()
	if err != nil {
		return 0, store.Beat{}, err
	}
	return reserve(w, highWater, max(seen, highWater.Incarnation)+1)
}

// reserveSuccessor is Reserve for reconcilers, several of which may see the same failover. Concurrent callers get the
// same incarnation, and the database accepts one caller's acknowledgement. A later caller gets ErrConflict. If that
// caller reserved a still higher incarnation instead, every process would treat the reopened database as an old
// primary.
//
// judged is the heartbeat against which the caller has ruled out loss. A later heartbeat in the witness also gives
// ErrConflict.
func reserveSuccessor(w Witness, seen protocol.Incarnation, judged store.Beat) (protocol.Incarnation, store.Beat, error) {
	if w == nil {
		return Reserve(nil, seen)
	}
	highWater, err := w.Read()
	if err != nil {
		return 0, store.Beat{}, err
	}
	if highWater.Incarnation > seen {
		return 0, store.Beat{}, fmt.Errorf("advance from incarnation %d: %w: the witness is already at %d", seen, protocol.ErrConflict, highWater.Incarnation)
	}
	if newer(highWater, judged) {
		return 0, store.Beat{}, fmt.Errorf("advance from incarnation %d: %w: the witness has a later heartbeat", seen, protocol.ErrConflict)
	}
	return reserve(w, highWater, seen+1)
}

func reserve(w Witness, highWater store.Beat, next protocol.Incarnation) (protocol.Incarnation, store.Beat, error) {
	b := highWater
	b.Incarnation = next
	kept, err := w.Advance(b)
	if err != nil {
		return 0, store.Beat{}, err
	}
	if kept.Incarnation != next {
		return 0, store.Beat{}, fmt.Errorf("reserve incarnation %d: %w: the witness is already at %d", next, protocol.ErrConflict, kept.Incarnation)
	}
	return next, highWater, nil
}
