package remote

import (
	"encoding/json"
	"net/http"
	"time"
)

// Scripted is like [Queryable], but each request's [Script] selects its fault. It ignores armed
// faults, and so is not among [Endpoints].
const Scripted Endpoint = "scripted"

// TimeoutHeader carries the sender's timeout to [Scripted], which commits any effect within that time.
const TimeoutHeader = "X-Timeout"

// Script is the body of a request to [Scripted].
type Script struct {
	// Drops is how many of the operation's first requests are closed without an effect.
	Drops int `json:"drops"`
	// Slow delays the effect for five sixths of the sender's timeout.
	Slow bool `json:"slow"`
	// Cut closes the connection at once. The effect still follows.
	Cut bool `json:"cut"`
}

func (s *Service) followScript(w http.ResponseWriter, r *http.Request) {
	q := request{s: s, w: w, entry: entry{
		Endpoint: Scripted, Operation: r.Header.Get("X-Operation-Id"), Client: r.Header.Get("X-Client"),
	}}
	var script Script
	timeout, err := time.ParseDuration(r.Header.Get(TimeoutHeader))
	if err != nil || json.NewDecoder(r.Body).Decode(&script) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	var delay time.Duration
	if script.Slow {
		delay = timeout * 5 / 6
	}
	dropped := false
	q.note("arrival", func(r *Record) {
		r.Arrivals++
		dropped = r.Arrivals <= script.Drops
		if !dropped {
			r.pending++
			r.Delay = delay
		}
	})
	if dropped {
		panic(http.ErrAbortHandler)
	}
	commit := func() {
		await(s, time.After(delay))
		q.effect(0, 0)
		q.note("", func(r *Record) { r.pending-- })
	}
	if script.Cut {
		s.work.Go(commit)
		panic(http.ErrAbortHandler)
	}
	commit()
	q.respond(0)
}
