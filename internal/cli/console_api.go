package cli

import (
	"net/http"

	"github.com/leasehold/leasehold/internal/api"
	"github.com/leasehold/leasehold/internal/console"
)

// consoleAPI is what programs are answered by, beside the pages of a console, under
// the same rules.
func (e *env) consoleAPI(o console.Options) (http.Handler, error) {
	list := make([]api.Tool, 0, len(o.Tools))
	for _, t := range o.Tools {
		list = append(list, api.Tool{Name: t.Name, Kind: t.Kind, Slots: t.Slots, Capabilities: t.Capabilities, Doubt: t.Doubt})
	}
	a, err := api.New(api.Options{
		Store: o.Store, Tools: list, Private: o.Private, KeepResult: o.KeepResult, Prepare: e.prepare, Cancelled: o.Cancelled,
		ReadOnly: o.ReadOnly, Version: o.Version, Logger: o.Logger,
		Who: o.Who,
	})
	if err != nil {
		return nil, err
	}
	return http.NewCrossOriginProtection().Handler(a), nil
}
