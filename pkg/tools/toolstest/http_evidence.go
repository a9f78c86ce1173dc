package toolstest

import (
	"io"
	"net/http"
	"strings"
)

// supports reports whether the dialect can express a fault.
func (d Dialect) supports(f Fault) bool {
	unsupported := map[Fault]bool{
		NullResult:          true, // HTTP requires no body
		FailedQuery:         d.FailedQuery == "",
		PartialList:         d.PartialList == "",
		UnreadableRejection: d.UnreadableRejection == "",
		InvalidResult:       true, // HTTP has separate statuses for client and server errors
		PendingState:        d.PendingState == "",
		FailedState:         d.FailedState == "",
		DeclinedInBody:      d.DeclinedInBody == "",
		UnknownState:        d.UnknownState == "",
	}
	return !unsupported[f]
}

// persist makes a fault apply to all later requests.
func (h *HTTP) persist(f Fault) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lasting = f
}

// rejectCall responds if a lasting fault rejects calls; mu is held.
func (h *HTTP) rejectCall(w http.ResponseWriter) bool {
	switch {
	case h.lasting == ThrottledResend:
		h.lasting = ""
		h.dialect.fail(w, http.StatusTooManyRequests, "slow down")
		return true
	case h.lasting == ReplayedRejection:
		if name := h.dialect.ReplayHeader; name != "" {
			w.Header().Set(name, "true")
		}
	case h.lasting == InvalidRequest, h.lasting == RejectedResend && !h.dialect.KeyCheckedFirst:
	default:
		return false
	}
	h.dialect.fail(w, http.StatusBadRequest, "invalid request")
	return true
}

// failQuery responds if a lasting fault affects queries; mu is held.
func (h *HTTP) failQuery(w http.ResponseWriter) bool {
	body, ok := map[Fault]string{FailedQuery: h.dialect.FailedQuery, PartialList: h.dialect.PartialList}[h.lasting]
	if ok {
		writeJSON(w, body)
	}
	return ok
}

func writeLargeResult(w http.ResponseWriter) {
	writeJSON(w, `{"id":"remote-1","state":"done","data":"`+strings.Repeat("x", LargeResultSize)+`"}`)
}

func writeJSON(w http.ResponseWriter, body string) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, body) // the caller may be gone
}
