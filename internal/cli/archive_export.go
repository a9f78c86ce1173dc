package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/archivefile"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// exportedAtOnce bounds the archived tasks of one query.
const exportedAtOnce = 200

func (e *env) archiveExport() *cobra.Command {
	var (
		dir     string
		perFile int
		settled time.Duration
	)
	cmd := &cobra.Command{
		Use:   "export --to DIR",
		Short: "Export archived tasks to files",
		Long: `Export the archived tasks that are not yet in DIR. Nothing is deleted from the
database.

The files are compressed JSON Lines, with one line per task and per row. Each
file is flushed and read back, then listed with its SHA-256 in manifest.ndjson
and never changed. An interrupted export resumes after the last complete file.

Only fields that a data policy encrypts are encrypted in the files. Protect them
like a database dump.`,
		Example: `  leasehold archive export --to /srv/archive`,
		Args:    noArgs,
		RunE: e.withStore(func(ctx context.Context, st *store.Store, _ []string) error {
			switch {
			case dir == "":
				return usageError{errors.New("--to must be given")}
			case perFile < 1:
				return usageError{fmt.Errorf("--tasks-per-file must be at least 1, not %d", perFile)}
			case settled < 0:
				return usageError{fmt.Errorf("--settled must not be negative, got %s", settled)}
			}
			folder, err := archivefile.Open(dir)
			if err != nil {
				return err
			}
			return errors.Join(e.exportInto(ctx, st, folder, perFile, settled), folder.Close())
		}),
	}
	cmd.Flags().StringVar(&dir, "to", "", "output directory, created if missing")
	cmd.Flags().IntVar(&perFile, "tasks-per-file", 1000, "maximum number of tasks per file")
	cmd.Flags().DurationVar(&settled, "settled", 10*time.Minute, "skip tasks archived more recently than this; must exceed the duration of an archive transaction")
	return cmd
}

func (e *env) exportInto(ctx context.Context, st *store.Store, folder *archivefile.Folder, perFile int, settled time.Duration) error {
	last := folder.Last()
	r := exporter{st: st, settled: settled, after: store.ArchivedTask{TaskID: protocol.TaskID(last.TaskID), ArchivedAt: last.ArchivedAt}}
	if err := r.sameLedger(ctx, last); err != nil {
		return err
	}
	var done struct {
		Files int `json:"files"`
		Tasks int `json:"tasks"`
		Rows  int `json:"rows"`
	}
	for {
		left := perFile
		entry, err := folder.Write(func() (archivefile.Task, bool, error) {
			if left--; left < 0 {
				return archivefile.Task{}, false, nil
			}
			return r.next(ctx)
		})
		if err != nil {
			return fmt.Errorf("after %d files: %w", done.Files, err)
		}
		if entry.Tasks == 0 {
			break
		}
		done.Files, done.Tasks, done.Rows = done.Files+1, done.Tasks+entry.Tasks, done.Rows+entry.Rows
	}
	return e.printPairs(done, []pair{
		{"files", strconv.Itoa(done.Files)},
		{"tasks", strconv.Itoa(done.Tasks)},
		{"rows", strconv.Itoa(done.Rows)},
	})
}

// exporter reads archived tasks one by one.
type exporter struct {
	st      *store.Store
	settled time.Duration
	after   store.ArchivedTask
	page    []store.ArchivedTask
}

// sameLedger refuses to continue the export of another database, or of one that was restored to a
// point before the last file.
func (x *exporter) sameLedger(ctx context.Context, last archivefile.Place) error {
	if last.TaskID == "" {
		return nil
	}
	found, err := x.st.FindArchivedTasks(ctx, []protocol.TaskID{x.after.TaskID})
	if err != nil {
		return err
	}
	if len(found) == 0 || !found[0].ArchivedAt.Equal(last.ArchivedAt) {
		return fmt.Errorf("%w: the last exported task, %q, was not archived in this database at %s; if the database is different or "+
			"was restored, use a new directory",
			protocol.ErrConflict, last.TaskID, stamp(last.ArchivedAt))
	}
	return nil
}

func (x *exporter) next(ctx context.Context) (archivefile.Task, bool, error) {
	if len(x.page) == 0 {
		var err error
		if x.page, err = x.st.ArchivedTasks(ctx, x.after, x.settled, exportedAtOnce); err != nil || len(x.page) == 0 {
			return archivefile.Task{}, false, err
		}
	}
	task := x.page[0]
	rows, err := x.st.ArchivedRows(ctx, task.TaskID)
	if err != nil {
		return archivefile.Task{}, false, err
	}
	out := archivefile.Task{
		Place: archivefile.Place{ArchivedAt: task.ArchivedAt, TaskID: string(task.TaskID)}, Digest: task.Digest,
		Rows: make([]archivefile.Row, len(rows)),
	}
	for i, r := range rows {
		out.Rows[i] = archivefile.Row{Kind: r.Kind, SHA256: r.SHA256, Row: r.Content}
	}
	x.page, x.after = x.page[1:], task
	return out, true, nil
}

func (e *env) archiveVerify() *cobra.Command {
	return &cobra.Command{
		Use:   "verify DIR",
		Short: "Verify an export against its manifest and the database",
		Long: `Verify each exported file against its SHA-256 in the manifest, and each task
against its digest in the database. Exits with code 4 on a mismatch.

"not exported" counts archived tasks that are in no file, normally those
archived since the last export.`,
		Example: `  leasehold archive verify /srv/archive`,
		Args:    exactArgs("DIR"),
		RunE: e.withStore(func(ctx context.Context, st *store.Store, args []string) error {
			faults, exported := []archivefile.Fault{}, int64(0)
			read, err := archivefile.Verify(args[0], func(tasks []archivefile.Task) error {
				exported += int64(len(tasks))
				others, err := compareExport(ctx, st, tasks)
				faults = append(faults, others...)
				return err
			})
			if err != nil {
				return err
			}
			state, err := st.ArchiveState(ctx)
			if err != nil {
				return err
			}
			read.Faults = append(read.Faults, faults...)
			missing := max(state.Tasks-exported, 0)
			pairs := []pair{
				{"files", strconv.Itoa(read.Files)},
				{"tasks", strconv.Itoa(read.Tasks)},
				{"rows", strconv.Itoa(read.Rows)},
				{"not exported", strconv.FormatInt(missing, 10)},
			}
			for _, f := range read.Faults {
				pairs = append(pairs, pair{f.File, f.Fault})
			}
			if err := e.printPairs(struct {
				archivefile.Verified
				Missing int64 `json:"not_exported"`
			}{read, missing}, pairs); err != nil {
				return err
			}
			if n := len(read.Faults); n > 0 {
				return fmt.Errorf("%w: %d error(s) in the export", protocol.ErrConflict, n)
			}
			return nil
		}),
	}
}

// compareExport compares the tasks of a file with the database's.
func compareExport(ctx context.Context, st *store.Store, tasks []archivefile.Task) (faults []archivefile.Fault, err error) {
	ids := make([]protocol.TaskID, len(tasks))
	for i, t := range tasks {
		ids[i] = protocol.TaskID(t.TaskID)
	}
	found, err := st.FindArchivedTasks(ctx, ids)
	if err != nil {
		return nil, err
	}
	known := make(map[protocol.TaskID]store.ArchivedTask, len(found))
	for _, t := range found {
		known[t.TaskID] = t
	}
	for _, t := range tasks {
		switch k, ok := known[protocol.TaskID(t.TaskID)]; {
		case !ok:
			faults = append(faults, archivefile.Fault{File: t.TaskID, Fault: "this database has not archived the task"})
		case k.Digest != t.Digest:
			faults = append(faults, archivefile.Fault{File: t.TaskID, Fault: "the database has the digest " + k.Digest + ", and the file " + t.Digest})
		}
	}
	return faults, nil
}
