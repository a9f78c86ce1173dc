package archivefile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
)

// manifest is the name of the file that lists the exported files.
const manifest = "manifest.ndjson"

// Entry is a file in the manifest.
type Entry struct {
	File   string `json:"file"`
	SHA256 string `json:"sha256"` // of the compressed file
	Bytes  int64  `json:"bytes"`
	Tasks  int    `json:"tasks"`
	Rows   int    `json:"rows"`
	First  Place  `json:"first"`
	Last   Place  `json:"last"`
}

// Folder is an export directory. Only one process can open it at a time.
type Folder struct {
	dir     string
	list    *os.File // the manifest, locked
	entries []Entry
}

// ErrInUse means that another export has the folder open.
var ErrInUse = errors.New("another export is writing to this directory")

// Open opens or creates an export directory. It truncates an incomplete last line of the manifest,
// which an interrupted export may leave. The error wraps ErrInUse if the folder is locked.
func Open(dir string) (*Folder, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("make folder: %w", err)
	}
	list, err := os.OpenFile(filepath.Join(dir, manifest), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open manifest: %w", err)
	}
	f := &Folder{dir: dir, list: list}
	if err := f.begin(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (f *Folder) begin() error {
	if err := syscall.Flock(int(f.list.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return fmt.Errorf("%w: %w", ErrInUse, err)
	}
	content, err := io.ReadAll(f.list)
	if err != nil {
		return fmt.Errorf("read manifest: %w", err)
	}
	whole := bytes.LastIndexByte(content, '\n') + 1
	if f.entries, err = parse(content[:whole]); err != nil {
		return err
	}
	if err := f.list.Truncate(int64(whole)); err != nil {
		return fmt.Errorf("truncate incomplete manifest line: %w", err)
	}
	if _, err := f.list.Seek(int64(whole), io.SeekStart); err != nil {
		return fmt.Errorf("seek to end of manifest: %w", err)
	}
	return nil
}

func parse(content []byte) (list []Entry, err error) {
	for n, line := range bytes.Split(bytes.TrimSuffix(content, []byte("\n")), []byte("\n")) {
		if len(content) == 0 {
			break
		}
		var e Entry
		if err := json.Unmarshal(line, &e); err != nil || e.File == "" || e.File != filepath.Base(e.File) {
			return nil, fmt.Errorf("line %d of the manifest is invalid: %w", n+1, errors.Join(err, errors.New("missing file name")))
		}
		list = append(list, e)
	}
	return list, nil
}

// Last returns the position of the last exported task, or zero if there is none.
func (f *Folder) Last() Place {
	if len(f.entries) == 0 {
		return Place{}
	}
	return f.entries[len(f.entries)-1].Last
}

// Close unlocks the folder.
func (f *Folder) Close() error {
	// Closing alone keeps the lock while a forked child still has the descriptor.
	if err := errors.Join(syscall.Flock(int(f.list.Fd()), syscall.LOCK_UN), f.list.Close()); err != nil {
		return fmt.Errorf("close manifest: %w", err)
	}
	return nil
}

// Write writes the tasks from next to a new file, verifies it and adds it to the manifest. If there
// are no tasks, it creates no file and returns a zero Entry.
func (f *Folder) Write(next func() (Task, bool, error)) (Entry, error) {
	e := Entry{File: fmt.Sprintf("archive-%06d.ndjson.gz", len(f.entries)+1)}
	path := filepath.Join(f.dir, e.File)
	partial := path + ".partial"
	defer func() { _ = os.Remove(partial) }() // already renamed on success
	if err := e.write(partial, next); err != nil || e.Tasks == 0 {
		return Entry{}, err
	}
	if err := e.read(partial, func(Task) error { return nil }); err != nil {
		return Entry{}, fmt.Errorf("read back: %w", err)
	}
	// An existing file of this name is not in the manifest, so it is safe to replace.
	if err := os.Rename(partial, path); err != nil {
		return Entry{}, fmt.Errorf("name file: %w", err)
	}
	if err := syncFolder(f.dir); err != nil {
		return Entry{}, err
	}
	line, err := json.Marshal(e)
	if err != nil {
		return Entry{}, fmt.Errorf("encode manifest: %w", err)
	}
	if _, err := f.list.Write(append(line, '\n')); err != nil {
		return Entry{}, fmt.Errorf("write manifest: %w", err)
	}
	if err := f.list.Sync(); err != nil {
		return Entry{}, fmt.Errorf("write manifest: %w", err)
	}
	f.entries = append(f.entries, e)
	return e, nil
}

func syncFolder(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("open folder: %w", err)
	}
	return errors.Join(d.Sync(), d.Close())
}
