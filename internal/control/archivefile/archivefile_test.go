package archivefile_test

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/control/archivefile"
)

// task returns the nth archived task, which has two rows.
func task(n int) archivefile.Task {
	t := archivefile.Task{Place: archivefile.Place{
		TaskID: fmt.Sprint("task-", n), ArchivedAt: time.Date(2026, 1, 2, 3, 4, n, 123456000, time.UTC),
	}}
	a, b := sha256.Sum256([]byte{1, byte(n)}), sha256.Sum256([]byte{2, byte(n)})
	for _, d := range [][]byte{a[:], b[:]} {
		t.Rows = append(t.Rows, archivefile.Row{Kind: "step", SHA256: hex.EncodeToString(d), Row: json.RawMessage(`{"n":12345678901234567890,"s":"<&>"}`)})
	}
	first, second := a[:], b[:]
	if string(first) > string(second) {
		first, second = second, first
	}
	t.Digest = fmt.Sprintf("2:%x", sha256.Sum256(append(append([]byte(nil), first...), second...)))
	return t
}

// from yields the tasks numbered first to last.
func from(first, last int) func() (archivefile.Task, bool, error) {
	return func() (archivefile.Task, bool, error) {
		if first > last {
			return archivefile.Task{}, false, nil
		}
		first++
		return task(first - 1), true, nil
	}
}

func open(t *testing.T, dir string) *archivefile.Folder {
	t.Helper()
	f, err := archivefile.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

func write(t *testing.T, f *archivefile.Folder, first, last int) archivefile.Entry {
	t.Helper()
	e, err := f.Write(from(first, last))
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// verify returns the task ids, the summary and the faults as text.
func verify(t *testing.T, dir string) (ids []string, v archivefile.Verified, faults string) {
	t.Helper()
	v, err := archivefile.Verify(dir, func(list []archivefile.Task) error {
		for _, one := range list {
			ids = append(ids, one.TaskID)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range v.Faults {
		faults += f.File + ": " + f.Fault + "\n"
	}
	return ids, v, faults
}

func TestExportResumesAfterItsLastFile(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "made")
	f := open(t, dir)
	if f.Last() != (archivefile.Place{}) {
		t.Errorf("an empty folder ends at %+v", f.Last())
	}
	if e := write(t, f, 1, 0); e != (archivefile.Entry{}) {
		t.Errorf("a file of nothing: %+v", e)
	}
	if e := write(t, f, 1, 3); e.Tasks != 3 || e.Rows != 6 || e.First != task(1).Place || e.Last != task(3).Place {
		t.Errorf("%+v", e)
	}
	if _, err := archivefile.Open(dir); !errors.Is(err, archivefile.ErrInUse) {
		t.Errorf("opened twice: %v", err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	f = open(t, dir)
	if f.Last() != task(3).Place {
		t.Errorf("it goes on after %+v", f.Last())
	}
	write(t, f, 4, 4)
	ids, v, faults := verify(t, dir)
	if len(ids) != 4 || v.Files != 2 || v.Tasks != 4 || v.Rows != 8 || faults != "" {
		t.Errorf("%v %+v", ids, v)
	}
	for _, name := range []string{"manifest.ndjson", "archive-000001.ndjson.gz"} {
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v %v", name, info.Mode(), err)
		}
	}
}

// A killed export can leave a partial file, a file that is not in the manifest, or half a manifest
// line.
func TestInterruptedExportResumesWithoutLossOrDuplicates(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	f := open(t, dir)
	write(t, f, 1, 2)
	if _, err := f.Write(func() (archivefile.Task, bool, error) {
		return archivefile.Task{}, false, errors.New("the database is away")
	}); err == nil {
		t.Error("Write ignored the source's error")
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{"archive-000002.ndjson.gz.partial": "half", "archive-000002.ndjson.gz": "not named"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	list, err := os.OpenFile(filepath.Join(dir, "manifest.ndjson"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := list.WriteString(`{"file":"archive-000002.nds`); err != nil {
		t.Fatal(err)
	}
	if err := list.Close(); err != nil {
		t.Fatal(err)
	}
	if _, _, faults := verify(t, dir); !strings.Contains(faults, "archive-000002.ndjson.gz: it is not in the manifest") {
		t.Errorf("faults %q", faults)
	}
	f = open(t, dir)
	if f.Last() != task(2).Place {
		t.Errorf("it goes on after %+v", f.Last())
	}
	write(t, f, 3, 4)
	if ids, v, faults := verify(t, dir); len(ids) != 4 || v.Files != 2 || faults != "" {
		t.Errorf("%v %+v", ids, v)
	}
}

func TestWriteRejectsATaskWithAWrongDigest(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*archivefile.Task){
		"a row is missing":     func(t *archivefile.Task) { t.Rows = t.Rows[:1] },
		"a row is there twice": func(t *archivefile.Task) { t.Rows = append(t.Rows, t.Rows[0]) },
		"a row has changed":    func(t *archivefile.Task) { t.Rows[0].SHA256 = strings.Repeat("0", 64) },
		"a row has no digest":  func(t *archivefile.Task) { t.Rows[0].SHA256 = "" },
	} {
		dir := t.TempDir()
		one, given := task(1), false
		change(&one)
		_, err := open(t, dir).Write(func() (archivefile.Task, bool, error) {
			defer func() { given = true }()
			return one, !given, nil
		})
		if err == nil || !strings.Contains(err.Error(), `task "task-1"`) {
			t.Errorf("%s: %v", name, err)
		}
		if left, _ := filepath.Glob(filepath.Join(dir, "archive-*")); len(left) != 0 {
			t.Errorf("%s: %v is left", name, left)
		}
	}
}

func TestVerifyDetectsEachKindOfCorruption(t *testing.T) {
	t.Parallel()
	rewrite := func(change func(string) string) func(t *testing.T, dir string) {
		return func(t *testing.T, dir string) {
			t.Helper()
			name := filepath.Join(dir, "manifest.ndjson")
			raw, err := os.ReadFile(name)
			if err == nil {
				err = os.WriteFile(name, []byte(change(string(raw))), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	file := func(dir string, n int) string { return filepath.Join(dir, fmt.Sprintf("archive-%06d.ndjson.gz", n)) }
	for _, tc := range []struct {
		name   string
		damage func(t *testing.T, dir string)
		says   string
	}{
		{"a flipped bit", func(t *testing.T, dir string) {
			t.Helper()
			raw, err := os.ReadFile(file(dir, 1))
			if err != nil {
				t.Fatal(err)
			}
			raw[len(raw)/2] ^= 1
			if err := os.WriteFile(file(dir, 1), raw, 0o600); err != nil {
				t.Fatal(err)
			}
		}, "archive-000001.ndjson.gz: it has the SHA-256"},
		{"a file is gone", func(t *testing.T, dir string) {
			t.Helper()
			if err := os.Remove(file(dir, 2)); err != nil {
				t.Fatal(err)
			}
		}, "archive-000002.ndjson.gz: open file"},
		{"the manifest is shorter", rewrite(func(s string) string { return s[:strings.Index(s, "\n")+1] }), "archive-000002.ndjson.gz: it is not in the manifest"},
		{"the manifest has a wrong count", rewrite(func(s string) string { return strings.Replace(s, `"tasks":2`, `"tasks":3`, 1) }), "it has 2 tasks and 4 rows"},
		{"a file is named twice", rewrite(func(s string) string { return s + s[:strings.Index(s, "\n")+1] }), "is in the export twice"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			f := open(t, dir)
			write(t, f, 1, 2)
			write(t, f, 3, 3)
			tc.damage(t, dir)
			if _, _, faults := verify(t, dir); !strings.Contains(faults, tc.says) {
				t.Errorf("faults %q, want %q", faults, tc.says)
			}
		})
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "manifest.ndjson"), []byte("{\"file\":\"../x\"}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := archivefile.Open(dir); err == nil || !strings.Contains(err.Error(), "line 1") {
		t.Errorf("a manifest that points elsewhere: %v", err)
	}
}
