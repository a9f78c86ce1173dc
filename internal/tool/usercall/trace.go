package usercall

import (
	"net/http/httptrace"
	"slices"
	"strings"
	"sync"
)

// requestLog tracks which HTTP requests of one call have no response yet, to detect a write that the client has resent.
//
// httptrace does not say which request a response belongs to. The log assumes the worst case: it assigns a response to an open
// read if there is one, and otherwise to the newest write. If every request gets a response, none stays open.
type requestLog struct {
	mu sync.Mutex
	// open has the requests without a response, oldest first. mu guards it.
	open []request
}

type request struct {
	hasBody, hasKey bool
	// followed is set if the HTTP client began another request while this one had no response.
	followed bool
}

func (r request) writes() bool { return r.hasBody || r.hasKey }

func (l *requestLog) trace() *httptrace.ClientTrace {
	return &httptrace.ClientTrace{GetConn: l.noteConnect, WroteHeaderField: l.noteHeader, GotFirstResponseByte: l.noteResponse}
}

func (l *requestLog) noteConnect(string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.open {
		l.open[i].followed = true
	}
}

// noteHeader adds a request to l.open when its first header is written. The later httptrace hooks, such as WroteRequest,
// would not do: they can fire after the response has arrived.
func (l *requestLog) noteHeader(name string, values []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	name = strings.ToLower(name)
	if name == "host" || name == ":authority" {
		l.open = append(l.open, request{})
	}
	if len(l.open) == 0 || len(values) == 0 {
		return
	}
	switch r := &l.open[len(l.open)-1]; name {
	case ":method": // in HTTP/2, no header announces a body of unknown length
		r.hasBody = slices.Contains([]string{"POST", "PUT", "PATCH"}, values[0])
	case "content-length", "transfer-encoding":
		r.hasBody = values[0] != "0"
	case "idempotency-key", "x-idempotency-key":
		r.hasKey = true
	}
}

func (l *requestLog) noteResponse() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if read := slices.IndexFunc(l.open, func(r request) bool { return !r.writes() }); read >= 0 {
		l.open = slices.Delete(l.open, read, read+1)
		return
	}
	l.open = l.open[:max(len(l.open)-1, 0)]
}

// resentUnanswered reports whether a write was never answered, and another request followed it.
func (l *requestLog) resentUnanswered() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.open, func(r request) bool { return r.followed && r.writes() })
}
