package toolstest

import (
	"encoding/json"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Recognition is how an HTTP remote detects a resend.
type Recognition int

// The kinds of deduplication.
const (
	// ByKey replays the stored response.
	ByKey Recognition = iota
	// ByName refuses a second effect with the same name.
	ByName
	// NotAtAll executes every call.
	NotAtAll
	// ByOverwriting executes every call, and a later one replaces the effect of an earlier one with the same name, as an upsert does.
	ByOverwriting
)

// Effect is one effect at an HTTP remote.
type Effect struct {
	// ID is assigned by the remote, and Name by the caller.
	ID, Name string
	// Header and Body are the call's.
	Header http.Header
	Body   []byte
	// Foreign reports that another client created the effect. Header and Body then
	// lack the call's marks.
	Foreign bool
}

// Dialect describes an HTTP remote's conventions. The zero value is an API with an
// Idempotency-Key.
type Dialect struct {
	Recognises Recognition
	// Retention is how long a key is remembered after its first use, for ByKey. Zero means for
	// ever.
	Retention time.Duration
	// Compares rejects a known key with a different body.
	Compares bool
	// ForgetsErrors disables storing errors under their key.
	ForgetsErrors bool
	// KeyCheckedFirst looks up the key before a call can be rejected.
	KeyCheckedFirst bool
	// StoresKeyLast stores a key or name only after the work, so a call that overlaps another is executed too.
	StoresKeyLast bool
	// ReplayHeader, if set, is "true" on a replayed rejection.
	ReplayHeader string
	// FailedQuery, PartialList and UnreadableRejection are the bodies, sent with
	// status 200, for the faults of the same names. Empty disables the fault.
	FailedQuery, PartialList, UnreadableRejection string
	// PendingState, FailedState, UnknownState and DeclinedInBody are the same for the optional faults.
	PendingState, FailedState, UnknownState, DeclinedInBody string
	// Expired refuses a call whose credentials have expired. Default: 401.
	Expired func(w http.ResponseWriter, name string)

	// Asks reports whether a request is a query. Default: GET and HEAD.
	Asks func(r *http.Request) bool
	// Name extracts the effect's name from a request. A query without one goes to
	// List. Default: the Idempotency-Key header, else X-Operation-Id.
	Name func(r *http.Request, body []byte) string
	// NameOf derives the same name from an operation ID, as the tool does. Default: the ID itself.
	NameOf func(id protocol.OperationID) string

	// Created responds to a successful or replayed call, and Found to a successful
	// query. Default: 200 with id and state.
	Created, Found func(w http.ResponseWriter, e Effect)
	// List responds to a query for all effects.
	List func(w http.ResponseWriter, all []Effect)
	// Working responds to a query for a call in progress. Default: Absent.
	Working func(w http.ResponseWriter, name string)
	// Absent responds to a query that finds nothing. Default: 404.
	Absent func(w http.ResponseWriter)
	// Taken reports an existing name (default 409), Mismatch a key conflict (422), and
	// Busy a call in progress (409 for ByKey, else 202).
	Taken, Mismatch, Busy func(w http.ResponseWriter, name string)

	// fail writes any other error, in a form that the service's SDK can read.
	fail func(w http.ResponseWriter, status int, message string)
}

func (d Dialect) withDefaults() Dialect {
	if d.fail == nil {
		d.fail = func(w http.ResponseWriter, status int, message string) {
			Answer(w, status, map[string]string{"error": message})
		}
	}
	if d.Asks == nil {
		d.Asks = func(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }
	}
	if d.Name == nil {
		d.Name = func(r *http.Request, _ []byte) string {
			if key := r.Header.Get("Idempotency-Key"); key != "" {
				return key
			}
			return r.Header.Get("X-Operation-Id")
		}
	}
	if d.NameOf == nil {
		d.NameOf = func(id protocol.OperationID) string { return string(id) }
	}
	if d.Found == nil {
		d.Found = found
	}
	if d.Created == nil {
		d.Created = d.Found
	}
	if d.List == nil {
		d.List = func(w http.ResponseWriter, _ []Effect) {
			d.fail(w, http.StatusBadRequest, "ask for what?")
		}
	}
	if d.Absent == nil {
		d.Absent = func(w http.ResponseWriter) {
			d.fail(w, http.StatusNotFound, "no such effect")
		}
	}
	if d.Working == nil {
		d.Working = func(w http.ResponseWriter, _ string) { d.Absent(w) }
	}
	if d.Expired == nil {
		d.Expired = d.saying(http.StatusUnauthorized, "the token has expired")
	}
	if d.Taken == nil {
		d.Taken = d.saying(http.StatusConflict, "the name is taken")
	}
	if d.Mismatch == nil {
		d.Mismatch = d.saying(http.StatusUnprocessableEntity, "the key was used for another request")
	}
	if d.Busy == nil {
		d.Busy = d.saying(http.StatusAccepted, "accepted")
		if d.Recognises == ByKey {
			d.Busy = d.saying(http.StatusConflict, "a request of this key is at work")
		}
	}
	return d
}

func found(w http.ResponseWriter, e Effect) {
	Answer(w, http.StatusOK, map[string]string{"id": e.ID, "state": "done"})
}

func (d Dialect) saying(status int, text string) func(http.ResponseWriter, string) {
	return func(w http.ResponseWriter, _ string) { d.fail(w, status, text) }
}

// Answer writes body as JSON; for use in a Dialect.
func Answer(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body)
}
