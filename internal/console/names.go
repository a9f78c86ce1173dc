package console

import (
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// names holds the ancestry of the child tasks and undo tasks on a page, to give them readable names. Their own ids are
// made from run ids, which tell a reader nothing.
type names map[protocol.TaskID]dbquery.Ancestry

// Of returns a name such as "undo of cluster-7 › web-2": the root's id, and the step id of each child.
func (n names) Of(id protocol.TaskID) string {
	a, found := n[id]
	if !found {
		return string(id)
	}
	parts := []string{string(a.Path[0])}
	for _, child := range a.Path[1:] {
		parts = append(parts, string(child[strings.LastIndex(string(child), "/")+1:]))
	}
	if a.IsUndo {
		parts[0] = "undo of " + parts[0]
	}
	return strings.Join(parts, " › ")
}

// Root returns the root of a task's family, which may be the task itself.
func (n names) Root(id protocol.TaskID) protocol.TaskID {
	if a, found := n[id]; found {
		return a.Path[0]
	}
	return id
}

// undoDigest ends the id of a compensation's step, after the id of the step that it undoes.
var undoDigest = regexp.MustCompile(`:[0-9a-f]{16}\b`)

// Step returns the name of a task's step or operation.
func (n names) Step(task protocol.TaskID, step string) string {
	if n[task].IsUndo && undoDigest.MatchString(step) {
		return "undo of " + undoDigest.ReplaceAllString(step, "")
	}
	return step
}

// showNamed shows a page after it has read the names of tasks into the page's frame.
func (q *request) showNamed(name string, page interface{ taskNames() names }, tasks ...protocol.TaskID) error {
	ancestry, err := q.console.Control.Ancestry(q.Context(), tasks)
	if err != nil {
		return err
	}
	for _, a := range ancestry {
		page.taskNames()[a.TaskID] = a
	}
	q.show(200, name, page)
	return nil
}

func (f frame) taskNames() names { return f.Names }

// column returns one value of each row.
func column[Row, Value any](rows []Row, value func(Row) Value) []Value {
	values := make([]Value, len(rows))
	for i, row := range rows {
		values[i] = value(row)
	}
	return values
}

func tasksOfRuns(runs []store.RunView) []protocol.TaskID {
	return column(runs, func(r store.RunView) protocol.TaskID { return r.TaskID })
}
