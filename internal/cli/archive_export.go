package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/control/archivefile"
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
		RunE: e.withControl(func(ctx context.Context, st *control.Service, _ []string) error {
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

func (e *env) exportInto(ctx context.Context, st *control.Service, folder *archivefile.Folder, perFile int, settled time.Duration) error {
	last := folder.Last()
	r := exporter{st: st, settled: settled, after: entryAt(last)}
	if err := r.sameLedger(ctx); err != nil {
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
			left--
			if left < 0 {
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

func entryAt(p archivefile.Place) store.ArchivedTask {
	return store.ArchivedTask{TaskID: protocol.TaskID(p.TaskID), ArchivedAt: p.ArchivedAt, RunID: p.RunID}
}

// exporter reads the archive's entries one by one.
type exporter struct {
	st      *control.Service
	settled time.Duration
	after   store.ArchivedTask
	page    []store.ArchivedTask
}

// sameLedger returns an error if this database has neither purged the last exported task nor archived it at the
// exported time. The export then belongs to another database, or this database was restored to an earlier point.
func (x *exporter) sameLedger(ctx context.Context) error {
	if x.after.TaskID == "" {
		return nil
	}
	found, err := x.st.FindExported(ctx, []store.ArchivedTask{x.after})
	if err != nil {
		return err
	}
	if !found[0].Purged && !found[0].ArchivedAt.Equal(x.after.ArchivedAt) {
		return fmt.Errorf("%w: the last exported task, %q, was not archived in this database at %s; if the database is different or "+
			"was restored, use a new directory",
			protocol.ErrConflict, x.after.TaskID, stamp(x.after.ArchivedAt))
	}
	return nil
}

func (x *exporter) next(ctx context.Context) (archivefile.Task, bool, error) {
	if len(x.page) == 0 {
		var err error
		if x.page, err = x.st.ArchiveEntries(ctx, x.after, x.settled, exportedAtOnce); err != nil || len(x.page) == 0 {
			return archivefile.Task{}, false, err
		}
	}
	x.after, x.page = x.page[0], x.page[1:]
	rows, err := x.st.ArchiveEntryRows(ctx, x.after)
	if err != nil {
		return archivefile.Task{}, false, err
	}
	if len(rows) == 0 { // it may have been purged since it was listed
		found, err := x.st.FindExported(ctx, []store.ArchivedTask{x.after})
		if err != nil {
			return archivefile.Task{}, false, err
		}
		if found[0].Purged {
			return x.next(ctx)
		}
	}
	out := archivefile.Task{
		Place:  archivefile.Place{ArchivedAt: x.after.ArchivedAt, TaskID: string(x.after.TaskID), RunID: x.after.RunID},
		Digest: x.after.Digest, Rows: make([]archivefile.Row, len(rows)),
	}
	for i, r := range rows {
		out.Rows[i] = archivefile.Row{Kind: r.Kind, SHA256: r.SHA256, Row: r.Content}
	}
	return out, true, nil
}
