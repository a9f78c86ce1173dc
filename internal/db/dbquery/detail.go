package dbquery

// Detail says which documents a query of runs or operations returns. It is their parameter $1.
type Detail = int

// Each level includes the one before.
const (
	Summary Detail = iota // no documents, so there is nothing to mask
	Listed                // a run's failure; an operation's proposal and hidden fields
	Whole                 // inputs, requests and results, and a run's relatives
)

const (
	listed = `$1 >= 1`
	whole  = `$1 >= 2`
)
