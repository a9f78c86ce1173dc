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

// Witness keeps, outside the database, the newest beat that the database has
// acknowledged. It only ever moves forward: by incarnation, then by beat.
type Witness interface {
	// Read returns the newest beat; a zero one if there has been none.
	Read() (store.Beat, error)
	// Advance keeps b, durably, unless it has something newer; then it returns that.
	Advance(b store.Beat) (store.Beat, error)
}

// File is a witness in one file. Processes on several machines need one that they
// share, with locks that hold between machines (NFSv4, a cluster file system). Its
// methods are safe for concurrent use, between processes too.
type File struct{ path string }

// NewFile returns the witness in the file of that path; it is made with the first
// beat, and its folder must exist.
func NewFile(path string) *File { return &File{path} }

// Read implements Witness.
func (f *File) Read() (store.Beat, error) {
	content, err := os.ReadFile(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		// A folder that is not there is a file system that is not mounted, and not a
		// new witness.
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

// Advance implements Witness. A lock beside the file makes it compare and swap; a
// reader sees the old content or the new.
func (f *File) Advance(b store.Beat) (_ store.Beat, err error) {
	lock, err := os.OpenFile(f.path+".lock", os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return store.Beat{}, fmt.Errorf("lock witness: %w", err)
	}
	defer lock.Close() // and the lock with it
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return store.Beat{}, fmt.Errorf("lock witness: %w", err)
	}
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

// replace writes a file that is there in full, or not at all, after a power cut.
func replace(path string, content []byte) error {
	draft, err := os.OpenFile(path+".new", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = draft.Write(content)
	if err := errors.Join(err, draft.Sync(), draft.Close()); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// newer reports whether a is past b.
func newer(a, b store.Beat) bool {
	if a.Incarnation != b.Incarnation {
		return a.Incarnation > b.Incarnation
	}
	return a.Number > b.Number
}

// Reserve has the witness say the next incarnation before the database does: from
// then on no process uses a database of an earlier one. It returns the new
// incarnation, and the newest beat of the history that ends. Without a witness it
// is the one after seen.
func Reserve(w Witness, seen protocol.Incarnation) (protocol.Incarnation, store.Beat, error) {
	if w == nil {
		return seen + 1, store.Beat{}, nil
	}
	water, err := w.Read()
	if err != nil {
		return 0, store.Beat{}, err
	}
	return reserve(w, water, max(seen, water.Incarnation)+1)
}

// succeed is Reserve for reconcilers, of which several see the same failover: none
// takes the ledger from another. Those that ask at once get the same incarnation, and
// the database takes one of them. A later one would make what the first has just
// reopened an old primary to everybody. judged is the heartbeat that ruled out loss.
func succeed(w Witness, seen protocol.Incarnation, judged store.Beat) (protocol.Incarnation, store.Beat, error) {
	if w == nil {
		return Reserve(nil, seen)
	}
	water, err := w.Read()
	if err != nil {
		return 0, store.Beat{}, err
	}
	if water.Incarnation > seen {
		return 0, store.Beat{}, fmt.Errorf("advance from incarnation %d: %w: the witness is already at %d", seen, protocol.ErrConflict, water.Incarnation)
	}
	if newer(water, judged) {
		return 0, store.Beat{}, fmt.Errorf("advance from incarnation %d: %w: the witness has a later heartbeat", seen, protocol.ErrConflict)
	}
	return reserve(w, water, seen+1)
}

func reserve(w Witness, water store.Beat, next protocol.Incarnation) (protocol.Incarnation, store.Beat, error) {
	b := water
	b.Incarnation = next
	kept, err := w.Advance(b)
	if err != nil {
		return 0, store.Beat{}, err
	}
	if kept.Incarnation != next {
		return 0, store.Beat{}, fmt.Errorf("reserve incarnation %d: %w: the witness is already at %d", next, protocol.ErrConflict, kept.Incarnation)
	}
	return next, water, nil
}
