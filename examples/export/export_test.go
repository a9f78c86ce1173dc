package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// orders has five pages.
var orders = Table{Name: "orders", PageRows: 2}

type fixture struct {
	exporter

	t   *testing.T
	env *workflowtest.Env
	// beforeAttempt is called before each attempt of an export in env.
	beforeAttempt func(attempt int)
}

func setup(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{exporter: exporter{pgtest.New(t).Pool(t, "superuser"), t.TempDir()}, t: t, env: workflowtest.New(t), beforeAttempt: func(int) {}}
	f.exec(`CREATE TABLE public.orders AS SELECT generate_series(-2, 6) AS id; CREATE TABLE public."no rows" (id bigint)`)
	f.env.UseTools(
		functool.New(exportTable.Name, resumable, func(ctx context.Context, table Table) (Export, error) {
			f.beforeAttempt(functool.Request(ctx).Attempt)
			return export(ctx, f.exporter, table)
		}),
		functool.New(deleteExport.Name, resumable, func(ctx context.Context, e Export) (struct{}, error) { return remove(ctx, f.exporter, e) }))
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) exec(sql string) {
	f.t.Helper()
	_, err := f.pool.Exec(f.t.Context(), sql)
	f.must(err)
}

func (f *fixture) glob(pattern string) []string {
	paths, err := filepath.Glob(filepath.Join(f.root, pattern))
	f.must(err)
	return paths
}

// expectOrders checks that e is the only directory, and has each order once.
func (f *fixture) expectOrders(e Export, err error) {
	f.t.Helper()
	f.must(err)
	var got, want strings.Builder
	for _, path := range f.glob("*/*") {
		page, err := os.ReadFile(path)
		f.must(err)
		got.Write(page)
	}
	for id := -2; id <= 6; id++ {
		fmt.Fprintf(&want, "{\"id\": %d}\n", id)
	}
	if dirs := f.glob("*"); got.String() != want.String() || e.Pages != 5 || !slices.Equal(dirs, []string{finalDir(f.root, e.ID)}) {
		f.t.Errorf("the result is %+v, and %q have:\n%s", e, dirs, &got)
	}
}

func (f *fixture) expectNoFiles() {
	f.t.Helper()
	if left := f.glob("*"); len(left) > 0 {
		f.t.Errorf("%q remain", left)
	}
}

func (f *fixture) exportOrders() (Export, error) {
	exports, err := workflowtest.Run(f.env, exportTables, []Table{orders})
	if err != nil {
		return Export{}, err
	}
	return exports[0], nil
}

// attempt calls the function directly, always for the same operation.
func (f *fixture) attempt(ctx context.Context, n int) (Export, error) {
	return export(functool.WithRequest(ctx, tools.Request{OperationID: "../run/step/1", Attempt: n}), f.exporter, orders)
}

func page(n int) func(position) bool { return func(at position) bool { return at.Pages == n } }

func TestExportSurvivesACrashAndADeploy(t *testing.T) {
	t.Parallel()
	f := setup(t)
	workflowtest.Interrupt(f.env, "export.table", workflowtest.Crash, func(at position) bool { return at.Pages == 2 })
	workflowtest.Interrupt(f.env, "export.table", workflowtest.Shutdown, func(at position) bool { return at.Pages == 4 })
	f.expectOrders(f.exportOrders())
}

func TestLaterAttemptDoesNotReadSavedPagesAgain(t *testing.T) {
	t.Parallel()
	f := setup(t)
	workflowtest.Interrupt(f.env, "export.table", workflowtest.Shutdown, page(2))
	f.beforeAttempt = func(attempt int) {
		if attempt == 2 {
			f.exec(`DELETE FROM orders WHERE id < 2`)
		}
	}
	f.expectOrders(f.exportOrders())
}

func TestPagesBeyondTheProgressAreReplaced(t *testing.T) {
	t.Parallel()
	f := setup(t)
	f.exec(`DELETE FROM orders WHERE id = 1`) // so the second page first ends at another key
	workflowtest.Interrupt(f.env, "export.table", workflowtest.Crash, page(2))
	f.beforeAttempt = func(attempt int) {
		if attempt == 2 {
			f.exec(`INSERT INTO orders VALUES (1)`)
		}
	}
	f.expectOrders(f.exportOrders())
}

func TestExportStartsAgainIfSavedWorkIsGone(t *testing.T) {
	t.Parallel()
	for name, pattern := range map[string]string{"all": "*", "one page": "*/000000002_*"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := setup(t)
			workflowtest.Interrupt(f.env, "export.table", workflowtest.Crash, page(4))
			f.beforeAttempt = func(attempt int) {
				if attempt == 2 {
					f.must(os.RemoveAll(f.glob(pattern)[0]))
				}
			}
			f.expectOrders(f.exportOrders())
		})
	}
}

func TestCancelledRunLeavesNoFiles(t *testing.T) {
	t.Parallel()
	f := setup(t)
	workflowtest.Interrupt(f.env, "export.table", workflowtest.Cancellation, page(3))
	_, err := workflowtest.Run(f.env, exportTables, []Table{{Name: "no rows"}, orders})
	// Only the first export has succeeded, and is undone.
	if calls := f.env.Calls(); !errors.Is(err, workflowtest.ErrCancelled) || len(calls) != 2 || calls[1].Tool != "export.delete" {
		t.Errorf("error %v, calls %s", err, calls)
	}
	f.expectNoFiles()
}

func TestMissingTableFailsTheRun(t *testing.T) {
	t.Parallel()
	f := setup(t)
	_, err := workflowtest.Run(f.env, exportTables, []Table{orders, {Name: `orders" t --`}})
	if _, rejected := errors.AsType[*workflow.CallError](err); !rejected {
		t.Errorf("the error is %v", err)
	}
	f.expectNoFiles()
}

func TestAttemptAfterALostResponseKeepsTheFinishedExport(t *testing.T) {
	t.Parallel()
	f := setup(t)
	f.expectOrders(f.attempt(t.Context(), 1))
	f.exec(`DROP TABLE orders`)
	f.expectOrders(f.attempt(t.Context(), 2))
}

func TestAttemptRemovesTheRemainsOfAnInterruptedDeletion(t *testing.T) {
	t.Parallel()
	f := setup(t)
	e, err := f.attempt(t.Context(), 1)
	f.must(err)
	f.must(os.Rename(finalDir(f.root, e.ID), finalDir(f.root, e.ID)+".trash"))
	f.must(os.Remove(f.glob("*/*")[0]))
	f.expectOrders(f.attempt(t.Context(), 2))
}

func TestAttemptThatWakesLateChangesNothing(t *testing.T) {
	t.Parallel()
	f := setup(t)
	e, err := f.attempt(t.Context(), 1) // only to learn the id
	f.must(err)
	f.must(discard(finalDir(f.root, e.ID)))
	frozen, err := takeOver(f.root, e.ID, 1)
	f.must(err)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	wake := func(when string) {
		before := slices.Concat(f.glob("*"), f.glob("*/*"))
		_, rewindErr := frozen.rewind(position{})
		if rewindErr == nil || frozen.writePage(position{1, 0}, []byte("stale\n")) == nil || frozen.publish() == nil {
			t.Errorf("%s: a step of the frozen attempt has succeeded", when)
		}
		f.must(discard(frozen.dir))
		_, _ = f.attempt(ended, 1) // it was frozen before its first step; Leasehold ignores its response
		if after := slices.Concat(f.glob("*"), f.glob("*/*")); !slices.Equal(before, after) {
			t.Errorf("%s: the files were %q, and are %q", when, before, after)
		}
	}

	later, err := takeOver(f.root, e.ID, 2)
	f.must(err)
	f.must(later.writePage(position{1, -1}, nil))
	wake("after a takeover")
	f.expectOrders(f.attempt(t.Context(), 3))
	wake("after the export")
	f.expectOrders(e, nil)
	_, err = remove(t.Context(), f.exporter, e)
	f.must(err)
	wake("after the undo")
	f.expectNoFiles()
}
