package cli

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/control/archivefile"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (e *env) archiveVerify() *cobra.Command {
	var record bool
	cmd := &cobra.Command{
		Use:   "verify DIR",
		Short: "Verify an export against its manifest and the database",
		Long: `Verify each exported file against its SHA-256 in the manifest, and each task
against its digest in the database. Exits with code 4 on a mismatch.

"not exported" counts archived tasks that are in no file, normally those
archived since the last export. "purged" counts tasks that are only in the files.

If there is no mismatch, --record tells the database how far this export is
complete. Rules with require_export=true purge only up to that time.`,
		Example: `  leasehold archive verify /srv/archive
  leasehold archive verify /srv/archive --record`,
		Args: exactArgs("DIR"),
		RunE: e.withControl(func(ctx context.Context, st *control.Service, args []string) error {
			v := exportCheck{st: st}
			read, err := archivefile.Verify(args[0], func(tasks []archivefile.Task) error { return v.compare(ctx, tasks) })
			if err != nil {
				return err
			}
			if err := v.skipTo(ctx, nil); err != nil {
				return err
			}
			read.Faults = append(read.Faults, v.faults...)
			pairs := []pair{
				{"files", strconv.Itoa(read.Files)},
				{"tasks", strconv.Itoa(read.Tasks)},
				{"rows", strconv.Itoa(read.Rows)},
				{"not exported", strconv.FormatInt(v.missing, 10)},
			}
			for _, f := range read.Faults {
				pairs = append(pairs, pair{f.File, f.Fault})
			}
			if v.purged > 0 {
				pairs = append(pairs, pair{"purged", strconv.FormatInt(v.purged, 10)})
			}
			if err := e.printPairs(struct {
				archivefile.Verified
				Missing int64 `json:"not_exported"`
				Purged  int64 `json:"purged"`
			}{read, v.missing, v.purged}, pairs); err != nil {
				return err
			}
			if n := len(read.Faults); n > 0 {
				return fmt.Errorf("%w: %d error(s) in the export", protocol.ErrConflict, n)
			}
			if !record || read.Tasks == 0 {
				return nil
			}
			return st.RecordExport(ctx, v.complete, store.Actor{Name: e.actor, Reason: cmp.Or(e.by().Reason, "verified "+args[0])})
		}),
	}
	cmd.Flags().BoolVar(&record, "record", false, "allow rules with require_export=true to purge what this export holds")
	return cmd
}

// exportCheck reads the archive's entries alongside those of an export. Both are in the same order.
type exportCheck struct {
	st *control.Service
	// page has the archive's next entries, and after is the last that was read.
	page  []store.ArchivedTask
	after store.ArchivedTask
	ended bool

	missing, purged int64
	faults          []archivefile.Fault
	// complete is the time up to which the export has every entry of the archive.
	complete time.Time
}

// compare compares the entries of one file with the archive.
func (v *exportCheck) compare(ctx context.Context, tasks []archivefile.Task) error {
	entries := make([]store.ArchivedTask, len(tasks))
	for i, t := range tasks {
		entries[i] = entryAt(t.Place)
	}
	found, err := v.st.FindExported(ctx, entries)
	if err != nil {
		return err
	}
	for i, t := range tasks {
		switch digest := found[i].Digest; {
		case found[i].Purged:
			v.purged++
		case digest == "":
			v.faults = append(v.faults, archivefile.Fault{File: t.TaskID, Fault: "this database has not archived the task"})
		case digest != t.Digest:
			v.faults = append(v.faults, archivefile.Fault{File: t.TaskID, Fault: "the database has the digest " + digest + ", and the file " + t.Digest})
		}
		if err := v.skipTo(ctx, &entries[i]); err != nil {
			return err
		}
		if v.missing == 0 {
			v.complete = t.ArchivedAt
		}
	}
	return nil
}

// skipTo advances through the archive's entries up to and including exported, or to the end if exported
// is nil. It counts each entry before exported as missing from the export.
func (v *exportCheck) skipTo(ctx context.Context, exported *store.ArchivedTask) (err error) {
	for {
		if len(v.page) == 0 && !v.ended {
			if v.page, err = v.st.ArchiveEntries(ctx, v.after, 0, exportedAtOnce); err != nil {
				return err
			}
			v.ended = len(v.page) < exportedAtOnce
		}
		if len(v.page) == 0 {
			return nil
		}
		order := -1
		if exported != nil {
			order = compareEntries(v.page[0], *exported)
		}
		if order > 0 {
			return nil
		}
		v.after, v.page = v.page[0], v.page[1:]
		if order < 0 {
			v.missing++
			// Entries that were archived in one transaction have the same time, and the export may have only some
			// of them. So move v.complete back to before the time of the missing entry.
			if !v.complete.Before(v.after.ArchivedAt) {
				v.complete = v.after.ArchivedAt.Add(-time.Microsecond)
			}
		}
	}
}

func compareEntries(a, b store.ArchivedTask) int {
	return cmp.Or(a.ArchivedAt.Compare(b.ArchivedAt), cmp.Compare(a.TaskID, b.TaskID), bytes.Compare(a.RunID[:], b.RunID[:]))
}
