package console

import (
	"errors"
	"html/template"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	// maxPreviewBatches bounds the cost of counting the matching runs.
	maxPreviewBatches = 50
	// maxSkippedShown bounds the errors that the form carries from batch to batch.
	maxSkippedShown = 20
)

// bulkActions lacks continue, because the preview does not show what each run would send.
var bulkActions = []store.BulkAction{store.BulkCancel, store.BulkRetry}

// bulkPage is the dry run or the progress of a bulk action. Its form holds all state, so any
// replica can serve the next batch.
type bulkPage struct {
	frame

	Action  store.BulkAction
	Filter  url.Values
	Preview *control.BulkPreview
	// Cursor is the position of the next batch, or empty at the end.
	Cursor                  string
	Reason                  string
	Total, Changed, Skipped int
	Errors                  []string
}

// Query returns the filter as the query of a URL.
func (p bulkPage) Query() template.URL {
	return template.URL(p.Filter.Encode()) //nolint:gosec // Encode escapes the values
}

// Processed returns the number of runs handled so far.
func (p bulkPage) Processed() int { return p.Changed + p.Skipped }

// bulkLinks returns the bulk actions that fit the filter of the run list.
func (q *request) bulkLinks(f store.RunQuery, roots bool) (links []tab) {
	filter := q.runFilterValues()
	if roots { // an action must not reach children that the list leaves out
		filter.Set("children", "hide")
	}
	for _, action := range bulkActions {
		if control.CheckBulk(store.BulkRequest{Action: action, Filter: f, DryRun: true}) == nil {
			links = append(links, tab{Name: bulkTitle(action), Href: "/bulk/" + string(action) + "?" + filter.Encode()})
		}
	}
	return links
}

func bulkTitle(action store.BulkAction) string {
	return strings.TrimSuffix(sentence(string(action)), ".") + " matching runs"
}

func (q *request) bulkRequest() (store.BulkRequest, bulkPage, error) {
	f, err := q.runQuery()
	r := store.BulkRequest{Action: store.BulkAction(q.PathValue("action")), Filter: f}
	p := bulkPage{frame: q.frame(bulkTitle(r.Action), "runs"), Action: r.Action, Filter: q.runFilterValues()}
	p.Still = true
	if !slices.Contains(bulkActions, r.Action) {
		err = &protocol.FieldError{Field: "action", Err: errors.New("must be cancel or retry")}
	}
	return r, p, err
}

func (c *Console) previewBulk(q *request) error {
	r, p, err := q.bulkRequest()
	if err != nil {
		return err
	}
	if !p.MayAct() {
		return errForbidden
	}
	preview, err := control.PreviewBulk(q.Context(), c.Control.ApplyBulk, r, maxPreviewBatches)
	if err != nil {
		return err
	}
	p.Preview, p.Total, p.Cursor = &preview, preview.Count, store.FormatCursor(preview.Start)
	return q.showNamed("bulk", p, column(preview.Sample, func(r store.BulkItem) protocol.TaskID { return r.TaskID })...)
}

func (c *Console) applyBulk(q *request) error {
	if err := q.checkAction(access.Operator); err != nil {
		return err
	}
	r, p, err := q.bulkRequest()
	if err != nil {
		return err
	}
	after, ok := store.ParseCursor(q.PostFormValue("cursor"))
	if !ok {
		return control.ErrCursor
	}
	r.Actor, r.Filter.After = q.by(), after
	batch, err := c.Control.ApplyBulk(q.Context(), r)
	if err != nil {
		return err
	}
	for name, n := range map[string]*int{"total": &p.Total, "changed": &p.Changed, "skipped": &p.Skipped} {
		*n, _ = strconv.Atoi(q.PostFormValue(name)) // only displayed; absent in the first batch
	}
	p.Cursor, p.Reason, p.Errors = store.FormatCursor(batch.Next), r.Actor.Reason, q.PostForm["error"]
	for _, item := range batch.Items {
		if item.Error == "" {
			p.Changed++
			continue
		}
		p.Skipped++
		if len(p.Errors) < maxSkippedShown {
			p.Errors = append(p.Errors, item.Error)
		}
	}
	if p.Cursor == "" || p.Total < p.Processed() {
		p.Total = p.Processed()
	}
	q.show(http.StatusOK, "bulk", p)
	return nil
}
