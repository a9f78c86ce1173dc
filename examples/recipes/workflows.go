package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
)

var reindex = workflow.Define("reindex", func(ctx context.Context, run *workflow.Run, site string) (string, error) {
	begin := setState
	begin.Compensate = &workflow.Compensation{Tool: setState.Name, Request: SiteState{site, "stopped"}}
	if _, err := begin.Call(ctx, run, "begin", SiteState{site, "indexing"}); err != nil {
		return "", err
	}
	if _, err := indexPage.Call(ctx, run, "index", site); err != nil {
		return "", err
	}
	return setState.Call(ctx, run, "end", SiteState{site, "ready"})
})

// Watch is the input of debounce.
type Watch struct {
	Site string `json:"site"`
	// Delay is how long further changes are collected after the first one.
	Delay time.Duration `json:"delay"`
}

const changed = workflow.Signal[struct{}]("changed")

var debounce = workflow.Define("debounce", func(ctx context.Context, run *workflow.Run, w Watch) (string, error) {
	if _, err := changed.Receive(ctx, run, "first"); err != nil {
		return "", err
	}
	if err := run.Sleep(ctx, "collect", w.Delay); err != nil {
		return "", err
	}
	for i := range 1000 {
		if _, more, err := changed.TryReceive(ctx, run, workflow.StepID(fmt.Sprint("more-", i))); err != nil {
			return "", err
		} else if !more {
			break
		}
	}
	_, err := reindex.Call(ctx, run, "reindex", w.Site)
	if _, failed := errors.AsType[*workflow.ChildError](err); err != nil && !failed {
		return "", err
	}
	return "", workflow.ContinueAsNew(w)
})

var importSite = workflow.Define("import_site", func(ctx context.Context, run *workflow.Run, site string) (string, error) {
	return reindex.StartWith(ctx, run, "locked", site, workflow.ChildOptions{ConcurrencyKey: "site/" + site}).Get(ctx)
})

// Crawl is the input of indexAll.
type Crawl struct {
	Site  string `json:"site"`
	Pages int    `json:"pages"`
	Done  int    `json:"done"`
}

var indexAll = workflow.Define("index_all", func(ctx context.Context, run *workflow.Run, c Crawl) (int, error) {
	window := workflow.ChildOptions{ConcurrencyKey: "window/" + c.Site, ConcurrencyLimit: 10}
	var children []workflow.Future[string]
	for ; c.Done < c.Pages && len(children) < 100; c.Done++ {
		url := fmt.Sprint(c.Site, "/", c.Done)
		children = append(children, indexOne.StartWith(ctx, run, workflow.SafeID(url), url, window))
	}
	if _, err := workflow.All(ctx, run, children...); err != nil {
		return 0, err
	}
	if err := workflow.Publish(ctx, run, "report", "done", c.Done); err != nil || c.Done == c.Pages {
		return c.Done, err
	}
	return 0, workflow.ContinueAsNew(c)
})

var indexOne = workflow.Define("index_one", func(ctx context.Context, run *workflow.Run, url string) (string, error) {
	return indexPage.Call(ctx, run, "index", url)
})
