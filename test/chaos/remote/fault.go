package remote

import "time"

// Fault is a way to mishandle a request.
type Fault string

// The faults.
const (
	// DropAnswer commits the effect and closes the connection.
	DropAnswer Fault = "drop answer"
	// HoldAnswer commits the effect and sends nothing until the client disconnects.
	HoldAnswer Fault = "hold answer"
	// CutAnswer commits the effect and sends part of the response.
	CutAnswer Fault = "cut answer"
	// LateEffect commits the effect after the client has timed out.
	LateEffect Fault = "late effect"
	// StoredError commits the effect and returns 500. The keyed endpoint replays the 500 for every
	// resend.
	StoredError Fault = "stored 500"
	// GatewayError commits the effect and returns 503, as a gateway might.
	GatewayError Fault = "gateway 503"
	// Busy returns 409 while the effect is still in progress.
	Busy Fault = "busy 409"
	// HiddenEffect commits the effect, closes the connection, and hides the effect from queries for
	// a while.
	HiddenEffect Fault = "hidden effect"
	// CloseEarly closes the connection without reading the request.
	CloseEarly Fault = "close early"
	// Throttle returns 429 with Retry-After, and has no effect.
	Throttle Fault = "throttle 429"
	// Refuse returns 402 for this and every later request of the operation, and has no effect.
	Refuse Fault = "refuse 402"
)

// Faults lists the faults that an endpoint can have.
func Faults(e Endpoint) []Fault {
	all := []Fault{
		DropAnswer, HoldAnswer, CutAnswer, LateEffect, StoredError, GatewayError, CloseEarly, Throttle, Refuse,
	}
	switch e {
	case Keyed:
		return append(all, Busy, HiddenEffect)
	case Named, Queryable:
		return append(all, HiddenEffect)
	case Scripted:
		return nil
	case Plain:
	}
	return all
}

const (
	// effectDelay is the delay of LateEffect. It exceeds RequestTimeout by much less than
	// MaxRequest.
	effectDelay = RequestTimeout + 400*time.Millisecond
	// busyFor is the delay of the effect under Busy.
	busyFor = 400 * time.Millisecond
	// hiddenFor is how long HiddenEffect lasts. It is less than Settle.
	hiddenFor = 700 * time.Millisecond
)

// The limits that the service declares to its clients.
const (
	// RequestTimeout is how long a client should wait.
	RequestTimeout = time.Second
	// MaxRequest is how long after that timeout a request may still execute. It is far above
	// effectDelay, because the machine may be busy.
	MaxRequest = 3 * time.Second
	// Settle is how long queries may lag behind effects.
	Settle = time.Second
)
