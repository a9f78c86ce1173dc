package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"
)

// The faults that POST /faults can arm. Each applies to matching requests that would cause a new
// effect. Replays do not consume a fault.
const (
	// FaultHoldAnswer causes the effect and then holds the response until the caller disconnects,
	// the limit passes, or DELETE /faults is called.
	FaultHoldAnswer = "hold_answer"
	// FaultDropAnswer causes the effect and then closes the connection.
	FaultDropAnswer = "drop_answer"
	// FaultDelay waits before causing the effect, even if the caller disconnects.
	FaultDelay = "delay"
)

// Fault describes a fault to inject.
type Fault struct {
	Endpoint string `json:"endpoint"`
	Fault    string `json:"fault"`
	// Where selects requests by body fields, so that a fault can be armed before the run and
	// operation IDs are known.
	Where map[string]string `json:"where,omitempty"`
	// Times is the number of requests affected. The default is 1.
	Times int `json:"times,omitempty"`
	// Millis is the delay, or the limit of a hold (default one minute).
	Millis int64 `json:"millis,omitempty"`
}

func (f Fault) matches(endpoint string, body map[string]any) bool {
	for name, value := range f.Where {
		if body[name] != value {
			return false
		}
	}
	return f.Endpoint == endpoint
}

func (f Fault) limit() time.Duration {
	if f.Millis == 0 {
		return time.Minute
	}
	return time.Duration(f.Millis) * time.Millisecond
}

type faults struct {
	known []string // endpoints

	mu       sync.Mutex // guards both
	armed    []Fault
	released chan struct{} // closed by clear
}

func newFaults(endpoints ...string) *faults {
	return &faults{known: endpoints, released: make(chan struct{})}
}

func (f *faults) arm(fault Fault) error {
	if !slices.Contains(f.known, fault.Endpoint) {
		return fmt.Errorf("endpoint %q is not one of %q", fault.Endpoint, f.known)
	}
	if all := []string{FaultHoldAnswer, FaultDropAnswer, FaultDelay}; !slices.Contains(all, fault.Fault) {
		return fmt.Errorf("fault %q is not one of %q", fault.Fault, all)
	}
	if fault.Millis < 0 || (fault.Fault == FaultDelay && fault.Millis == 0) {
		return fmt.Errorf("millis %d is not a duration", fault.Millis)
	}
	if fault.Times < 0 {
		return fmt.Errorf("times %d is not a number of requests", fault.Times)
	}
	fault.Times = max(fault.Times, 1)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.armed = append(f.armed, fault)
	return nil
}

// take consumes the oldest matching fault. Closing the returned channel ends its hold.
func (f *faults) take(endpoint string, body map[string]any) (Fault, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, fault := range f.armed {
		if !fault.matches(endpoint, body) {
			continue
		}
		f.armed[i].Times--
		if f.armed[i].Times == 0 {
			f.armed = slices.Delete(f.armed, i, i+1)
		}
		return fault, f.released
	}
	return Fault{}, nil
}

// clear disarms all faults and releases held responses.
func (f *faults) clear() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.armed = nil
	close(f.released)
	f.released = make(chan struct{})
}

func (f *faults) list() []Fault {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]Fault{}, f.armed...)
}

func (f *faults) handle(w http.ResponseWriter, r *http.Request) {
	switch r.Method {
	case http.MethodPost:
		var fault Fault
		decoder := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<16))
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(&fault); err != nil {
			fail(w, http.StatusBadRequest, err.Error())
			return
		}
		if err := f.arm(fault); err != nil {
			fail(w, http.StatusBadRequest, err.Error())
			return
		}
	case http.MethodDelete:
		f.clear()
	}
	reply(w, http.StatusOK, map[string]any{"armed": f.list()})
}
