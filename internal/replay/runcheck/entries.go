package runcheck

import (
	"encoding/json"
	"slices"

	"github.com/leasehold/leasehold/internal/python/appconfig"
)

// Entry is a configured tool.
type Entry struct {
	Name        string
	InputSchema json.RawMessage
	// OfApp reports that its calls go to a Python app.
	OfApp bool
}

// EntryProblem is a difference between an app and the configuration.
type EntryProblem struct {
	Tool    string `json:"tool"`
	Problem string `json:"problem"`
}

// CompareEntries lists the differences between an app's tools and the configured ones. It reports none
// if no tool is configured, as when the CLI has only a DSN.
func CompareEntries(app appconfig.Description, entries []Entry) []EntryProblem {
	problems := []EntryProblem{}
	if len(entries) == 0 {
		return problems
	}
	for _, tool := range app.Tools {
		i := slices.IndexFunc(entries, func(e Entry) bool { return e.Name == tool.Name })
		if i < 0 {
			problems = append(problems, EntryProblem{tool.Name, "the configuration has no entry for it"})
		} else if differs, _ := tool.EntryDiffers(entries[i].InputSchema); differs {
			problems = append(problems, EntryProblem{tool.Name, "its entry was printed from another signature: run `leasehold tool entries`"})
		}
	}
	for _, e := range entries {
		if e.OfApp && !slices.ContainsFunc(app.Tools, func(tool appconfig.Tool) bool { return tool.Name == e.Name }) {
			problems = append(problems, EntryProblem{e.Name, "the app has no such tool"})
		}
	}
	return problems
}
