package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
)

func configuredExperiment() experiment {
	return withPrograms(experiment{
		Name: "configured", Row: "180 imported tools and a data policy", Configure: configureLikeUse,
		Figures: []figure{
			{
				Name: "imported_50ms", Unit: "x direct", Baseline: previousName, Goal: ratioAtMost(1),
				What: "`poll_50ms` for one of 180 tools from `tool import`, with input schemas of 3.5 kB",
			},
			{
				Name: "imported_clients", Unit: "runs/s", Baseline: previousName, Goal: ratioAtLeast(1),
				What: "32 clients whose plans each call the next of those tools, which answers at once",
			},
			{
				Name: "policy_50ms", Unit: "x direct", Baseline: previousName, Goal: ratioAtMost(1),
				What: "`poll_50ms` in the same fleet, for a tool whose data policy encrypts two fields and hides one",
			},
			{
				Name: "policy_clients", Unit: "runs/s", Baseline: previousName, Goal: ratioAtLeast(1),
				What: "32 clients whose plans call that tool",
			},
		},
	}, measureConfigured)
}

const importedTools = 180

// policySettings continue the list of tools.
const policySettings = `
  - name: card
    kind: http
    data: {request: {/number: encrypt, /key: omit-from-logs}, result: {/text: encrypt}}
    config: {url: "%s/tool"}
data: {seal_keyset_file: seal_keyset, digest_keyset_file: digest_keyset, open_keyset_file: open_keyset}
`

// configureLikeUse has each release import the tools and create the keys with its own CLI.
func configureLikeUse(ctx context.Context, f *fleet) (string, error) {
	args := []string{"tool", "import", "shop.json"}
	paths := make([]string, importedTools)
	for n := range paths {
		paths[n] = apiPath(n)
		args = append(args, "--operation", fmt.Sprint("op", n))
	}
	document := fmt.Appendf(nil, `{"openapi":"3.1.0","info":{"title":"Shop","version":"1"},"servers":[{"url":%q}],"paths":{%s}}`,
		f.remote.URL, strings.Join(paths, ","))
	if err := firstOf(os.WriteFile(filepath.Join(f.dir, "shop.json"), document, 0o600), f.cli(ctx, "", "keys", "new", "--dir", ".")); err != nil {
		return "", err
	}
	printed, err := f.command(ctx, "leasehold", "", args...).Output()
	if err != nil {
		return "", fmt.Errorf("import the tools: %w", err)
	}
	_, entries, _ := strings.Cut(string(printed), "tools:\n")
	return entries + fmt.Sprintf(policySettings, f.remote.URL), nil
}

// apiPath returns a member of an OpenAPI document's paths. No two have the same schema.
func apiPath(n int) string {
	properties := []string{`"key":{"type":"string"}`, `"delay":{"type":"integer"}`}
	for i := range 24 {
		properties = append(properties, fmt.Sprintf(
			`"field_%d":{"type":"string","maxLength":5000,"description":"An optional attribute, which is described at %s."}`,
			i, uuid.NewSHA1(uuid.Nil, fmt.Append(nil, n, i))))
	}
	return fmt.Sprintf(`"/tool/%d":{"post":{"operationId":"op%[1]d","summary":"An operation.","responses":{"200":{"description":"Done."}},
	  "requestBody":{"required":true,"content":{"application/json":{"schema":{"type":"object","required":["key"],"properties":{%s}}}}}}}`,
		n, strings.Join(properties, ","))
}

func measureConfigured(ctx context.Context, f *fleet) (measures, error) {
	m := measures{}
	err := f.measurePlans(ctx, m, "imported", func(n int64, delay time.Duration) string {
		return planOf(fmt.Sprint("shop.op", n%importedTools), `{"body":`+newRequest(delay)+`}`, 1, false)
	})
	if err != nil {
		return nil, err
	}
	return m, f.measurePlans(ctx, m, "policy", func(_ int64, delay time.Duration) string {
		return planOf("card", fmt.Sprintf(`{"number":"4111111111111111","key":%q,"delay":%d,"bytes":20}`, uuid.NewString(), delay), 1, false)
	})
}

// measurePlans adds the throughput and the latency of one kind of plan to m.
func (f *fleet) measurePlans(ctx context.Context, m measures, name string, plan func(n int64, delay time.Duration) string) error {
	const delay = 50 * time.Millisecond
	direct, directErr := f.directTime(ctx, 3, delay)
	poll, pollErr := medianTime(f.opts.size(15, 1), func() error { return f.finish(ctx, "plan", plan(0, delay)) })
	var submitted atomic.Int64
	s, err := closedLoop(ctx, manyClients, f.opts.load()/2, func(ctx context.Context, _ int) (int, error) {
		return 1, f.finish(ctx, "plan", plan(submitted.Add(1), 0))
	})
	m[name+"_50ms"] = poll / direct
	m[name+"_clients"] = s.rate()
	return firstOf(directErr, pollErr, err)
}
