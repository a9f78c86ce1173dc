package usercall

import (
	"net/http/httptrace"
	"net/textproto"
	"slices"
	"strings"
	"sync"
)

// requestLog tracks which HTTP requests of one call have no response yet, to detect a write that the client has resent.
//
// httptrace does not say which request a response belongs to. The log assumes the worst case: it assigns a response to an open
// read if there is one, and otherwise to the newest write. If every request gets a response, none stays open.
//
// An interim response, such as 100 Continue, is no answer. httptrace does not report the final response that follows it, so
// its request stays open, unless the connections show that every request was completed.
type requestLog struct {
	mu sync.Mutex // guards all below
	// open has the requests without a response, oldest first.
	open []request
	// closed has the request that the latest response has removed from open, or is empty.
	closed []request
	// unfinished counts the requests, less those whose HTTP/1 connection has become idle after a whole response.
	unfinished int
	// endsWithoutWrite is set if the newest request was sent, and has neither a body nor a key. So it repeats no write.
	endsWithoutWrite bool
}

type request struct {
	hasBody, hasKey bool
	// followed is set if the HTTP client began another request while this one had no response.
	followed bool
}

func (r request) writes() bool { return r.hasBody || r.hasKey }

func (l *requestLog) trace() *httptrace.ClientTrace {
	return &httptrace.ClientTrace{
		GetConn: l.noteConnect, WroteHeaderField: l.noteHeader,
		GotFirstResponseByte: l.noteResponse, Got1xxResponse: l.noteInterim, PutIdleConn: l.noteIdle,
	}
}

func (l *requestLog) noteConnect(string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endsWithoutWrite = false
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
		l.unfinished++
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
	l.endsWithoutWrite = !l.open[len(l.open)-1].writes()
}

func (l *requestLog) noteResponse() {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.open, func(r request) bool { return !r.writes() })
	if i < 0 {
		i = len(l.open) - 1
	}
	l.closed = nil
	if i >= 0 {
		l.closed = []request{l.open[i]}
		l.open = slices.Delete(l.open, i, i+1)
	}
}

// noteInterim takes back the latest response, unless it can only have been that of a read.
func (l *requestLog) noteInterim(int, textproto.MIMEHeader) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if reopened := slices.Concat(l.open, l.closed); slices.ContainsFunc(reopened, request.writes) {
		l.open = reopened
	}
	l.closed = nil
	return nil
}

func (l *requestLog) noteIdle(error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unfinished--
}

// hasUnanswered reports whether a request was never answered. That includes one without a body, which may be a DELETE.
func (l *requestLog) hasUnanswered() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.unfinished > 0 && len(l.open) > 0
}

// resentUnanswered reports whether a write was never answered, and another request followed it.
func (l *requestLog) resentUnanswered() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.unfinished > 0 && slices.ContainsFunc(l.open, func(r request) bool { return r.followed && r.writes() })
}

// mayEndWithResend reports whether the newest request can be a write that the client has sent again.
func (l *requestLog) mayEndWithResend() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.endsWithoutWrite
}
