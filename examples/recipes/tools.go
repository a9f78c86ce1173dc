package main

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/leasehold/leasehold/pkg/tools/functool"
)

// SiteState is what the site's owner sees.
type SiteState struct {
	Site  string `json:"site"`
	State string `json:"state"`
}

// upsert is for work that only overwrites a value.
var upsert = functool.Options{Repeatable: true}

var setState = functool.Define("set_state", upsert, logged(slog.Default(), writeState))

var indexPage = functool.Define("index_page", upsert, logged(slog.Default(), writeIndex))

func writeState(ctx context.Context, in SiteState) (string, error) {
	fmt.Printf("%s is %s (key %s)\n", in.Site, in.State, functool.IdempotencyKey(ctx))
	return in.State, nil
}

func writeIndex(ctx context.Context, url string) (string, error) {
	fmt.Printf("%s is indexed (key %s)\n", url, functool.IdempotencyKey(ctx))
	return url, nil
}
