package toolstest

import (
	"context"
	"errors"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

// list lists the remote's effects, as an operator does after the ledger has lost rows, and looks
// for the trial's operation. Listing must cause no effect, and must stop when the callback returns
// an error.
func (tr *trial) list() Final {
	lister := tr.tool.Adapter.(tools.Lister) // checked by try
	ctx, stop := context.WithTimeout(context.Background(), tr.suite.Patience)
	defer stop()
	arrivals, effects, found := tr.remote.Arrivals(tr.id), tr.remote.Effects(tr.id), 0
	since := tr.first.Add(-time.Hour)
	err := lister.List(ctx, tr.tool.Name, since, func(e tools.Effect) error {
		if e.OperationID == tr.id {
			found++
		}
		return nil
	})
	if err != nil {
		tr.violate("the list could not be read: %v", err)
	}
	if tr.remote.Arrivals(tr.id) != arrivals || tr.remote.Effects(tr.id) != effects {
		tr.violate("a list was taken for a call, or had an effect")
	}
	if found != effects {
		tr.violate("the list has the operation %d times, and the remote %d effects of it", found, effects)
	}
	enough := errors.New("enough")
	if err := lister.List(ctx, tr.tool.Name, since, func(tools.Effect) error { return enough }); effects > 0 && !errors.Is(err, enough) {
		tr.violate("the caller's error came back as %v", err)
	}
	if found > 0 {
		return Listed
	}
	return Person
}
