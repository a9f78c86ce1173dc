package archivefile

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// Fault describes a file that failed verification.
type Fault struct {
	File  string `json:"file"`
	Fault string `json:"fault"`
}

// Verified is the result of [Verify].
type Verified struct {
	Files  int     `json:"files"`
	Tasks  int     `json:"tasks"`
	Rows   int     `json:"rows"`
	Faults []Fault `json:"faults"`
}

// Verify checks each file against the manifest and each task against its digest. After each valid
// file, it passes that file's tasks to found, without their rows. It may run during an export.
//
// Damaged files are reported in Faults. The error comes from reading the manifest or from found.
func Verify(dir string, found func([]Task) error) (Verified, error) {
	v := Verified{Faults: []Fault{}}
	content, err := os.ReadFile(filepath.Join(dir, manifest))
	if err != nil {
		return v, fmt.Errorf("read manifest: %w", err)
	}
	entries, err := parse(content[:bytes.LastIndexByte(content, '\n')+1])
	if err != nil {
		return v, err
	}
	// The id of a task that was purged and forgotten may be used again, so the time counts too.
	seen := map[string]bool{}
	for _, e := range entries {
		var tasks []Task
		err := e.read(filepath.Join(dir, e.File), func(t Task) error {
			key := fmt.Sprint(t.ArchivedAt.UnixMicro(), t.RunID, t.TaskID)
			if seen[key] {
				return fmt.Errorf("task %q is in the export twice", t.TaskID)
			}
			seen[key] = true
			tasks = append(tasks, Task{Place: t.Place, Digest: t.Digest})
			return nil
		})
		if err != nil {
			v.Faults = append(v.Faults, Fault{e.File, err.Error()})
			continue
		}
		v.Files, v.Tasks, v.Rows = v.Files+1, v.Tasks+e.Tasks, v.Rows+e.Rows
		if err := found(tasks); err != nil {
			return v, err
		}
	}
	return v, v.strays(dir, entries)
}

// strays reports export files that are not in the manifest. They come from a truncated manifest or
// from another export.
func (v *Verified) strays(dir string, entries []Entry) error {
	files, err := filepath.Glob(filepath.Join(dir, "archive-*.ndjson.gz"))
	if err != nil {
		return fmt.Errorf("list files: %w", err)
	}
	for _, path := range files {
		name := filepath.Base(path)
		if !slices.ContainsFunc(entries, func(e Entry) bool { return e.File == name }) {
			v.Faults = append(v.Faults, Fault{name, "it is not in the manifest; an export that goes on writes it anew"})
		}
	}
	return nil
}
