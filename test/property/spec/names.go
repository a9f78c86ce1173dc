package spec

import (
	"slices"

	"github.com/leasehold/leasehold/internal/tool/resolution"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// The product's strings are bytes here, so that millions of states fit in memory.

// status is a protocol.OperationStatus.
type status uint8

const (
	unplanned status = iota
	prepared
	dispatching
	unknown
	succeeded
	failed
	cancelled
)

var statuses = []protocol.OperationStatus{
	prepared: protocol.OperationPrepared, dispatching: protocol.OperationDispatching, unknown: protocol.OperationUnknown,
	succeeded: protocol.OperationSucceeded, failed: protocol.OperationFailedFinal, cancelled: protocol.OperationCancelled,
}

func (s status) isFinal() bool { return s >= succeeded }

// deniesEffect reports whether the ledger says that there is no effect, and will be none.
func (s status) deniesEffect() bool { return s == failed || s == cancelled }

// kind is a tools.Kind. notExecuted also stands for "not sent".
type kind uint8

const (
	noResponse kind = iota
	lost
	confirmed
	rejected
	notExecuted
	absent
	inProgress
	// ambiguous is a success status with an error in its body. The ledger stores it as it does lost.
	ambiguous
	// serviceError is an error from the service itself, such as a 500. The ledger stores it as lost, and as answered.
	serviceError
)

var kinds = []tools.Kind{
	lost: tools.Unknown, confirmed: tools.Succeeded, rejected: tools.Rejected,
	notExecuted: tools.NotExecuted, absent: tools.Absent, inProgress: tools.InProgress, ambiguous: tools.Unknown,
	serviceError: tools.Unknown,
}

// source is the column resolved_by.
type source uint8

const (
	unresolved source = iota
	byResponse
	byQuery
	byCancel
	byLateResponse
	byOperator
)

var sources = []string{
	byResponse: resolution.ByRetry, byQuery: resolution.ByQuery, byCancel: resolution.ByCancel,
	byLateResponse: resolution.ByLateResponse, byOperator: "operator",
}

// byteOf finds a value of the product in one of the tables above.
func byteOf[B ~uint8, S ~string](table []S, value S) B {
	i := slices.Index(table, value)
	if i < 0 {
		panic("the model has no " + string(value))
	}
	return B(i)
}

// The outcomes of the SQL functions.
const (
	ok         = "ok"
	notAllowed = "not_allowed"
	claimLost  = "claim_lost"
	gateClosed = "gate_closed"
)
