package toolstest

import (
	"net/http"
	"strconv"
	"time"
)

// strike applies an armed fault to a call. It returns false if the call should be handled normally.
func (h *HTTP) strike(w http.ResponseWriter, r *http.Request, o Order, e Effect) bool {
	if o.Fault == "" {
		return false
	}
	defer o.Struck()
	switch o.Fault {
	case DropAfterCommit:
		h.effect(e, 0)
		panic(http.ErrAbortHandler)
	case LaggingQuery:
		h.effect(e, o.For)
		panic(http.ErrAbortHandler)
	case CachedError:
		rec := h.effect(e, 0)
		h.mu.Lock()
		rec.failed = !h.dialect.ForgetsErrors
		h.mu.Unlock()
		h.dialect.fail(w, http.StatusInternalServerError, "broken after the effect")
	case InProgress:
		h.begin(e, o.For)
		h.dialect.Busy(w, e.Name)
	case SlowCommit:
		h.begin(e, o.For)
		o.Struck()
		select {
		case <-r.Context().Done():
		case <-h.closed:
		}
		panic(http.ErrAbortHandler)
	case ForeignOwner:
		h.seed(e.Name)
		return false
	case Redirect:
		w.Header().Set("Location", h.URL+"/elsewhere"+r.URL.Path)
		w.WriteHeader(http.StatusTemporaryRedirect)
	case ThrottleSeconds:
		w.Header().Set("Retry-After", strconv.Itoa(int(o.For/time.Second)))
		h.dialect.fail(w, http.StatusTooManyRequests, "slow down")
	case ThrottleDate:
		// HTTP dates have whole seconds, so truncate the clock.
		now := time.Now().UTC().Truncate(time.Second)
		w.Header().Set("Date", now.Format(http.TimeFormat))
		w.Header().Set("Retry-After", now.Add(o.For).Format(http.TimeFormat))
		h.dialect.fail(w, http.StatusTooManyRequests, "slow down")
	case TruncatedAnswer:
		h.effect(e, 0)
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Content-Length", "1000")
		w.WriteHeader(http.StatusOK)
		_, _ = w.Write([]byte(`{"id":"remote`))
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	case RejectedResend, ThrottledResend, FailedQuery, PartialList:
		h.effect(e, 0)
		fallthrough
	case ReplayedRejection:
		h.persist(o.Fault)
		panic(http.ErrAbortHandler)
	case InvalidRequest:
		h.persist(o.Fault)
		return false
	case ErrorAfterEffect:
		h.effect(e, 0)
		h.dialect.fail(w, http.StatusGatewayTimeout, "upstream timed out")
	case UnreadableRejection:
		writeJSON(w, h.dialect.UnreadableRejection)
	case ExpiredSession:
		h.dialect.Expired(w, e.Name)
	case LargeResult:
		h.effect(e, 0)
		writeLargeResult(w)
	case PendingState:
		writeJSON(w, h.dialect.PendingState)
	case FailedState:
		h.effect(e, 0)
		writeJSON(w, h.dialect.FailedState)
	case UnknownState:
		writeJSON(w, h.dialect.UnknownState)
	case MissingRoute:
		http.NotFound(w, r)
	case DeclinedInBody:
		writeJSON(w, h.dialect.DeclinedInBody)
	case NullResult, InvalidResult: // Arm refuses them
	case CloseBeforeReading: // applied before the body was read
	}
	return true
}

// effect creates an effect that queries find after lag.
func (h *HTTP) effect(e Effect, lag time.Duration) *record {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.at(e.Name)
	h.use(r, e)
	r.visible = h.now + lag
	h.cause(r)
	return r
}

// begin schedules an effect for later.
func (h *HTTP) begin(e Effect, in time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.at(e.Name)
	h.use(r, e)
	r.busy, r.due = true, h.now+in
}

// seed creates another client's effect with this name. It does not count as the operation's.
func (h *HTTP) seed(name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.at(name)
	h.use(r, Effect{Name: name, Header: http.Header{}, Body: []byte(`{}`), Foreign: true})
	h.cause(r)
	r.effects--
}
