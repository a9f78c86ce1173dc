package remote

import (
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"time"
)

// entry is a line of the ledger file.
type entry struct {
	At        time.Time `json:"at"`
	Endpoint  Endpoint  `json:"endpoint"`
	Operation string    `json:"operation_id"`
	What      string    `json:"what"` // arrival, refusal or effect
	Fault     Fault     `json:"fault,omitempty"`
	Client    string    `json:"client,omitempty"`
	Digest    string    `json:"digest,omitempty"`
}

// Record is the service's state of one operation.
type Record struct {
	Endpoint Endpoint
	// Arrivals counts the requests that were admitted, and so may have had an effect. Refusals
	// counts those that certainly had none.
	Arrivals, Refusals int
	Effects            int
	// Altered reports that requests with this id had different bodies.
	Altered bool
	// Refused reports that the service has rejected the operation permanently.
	Refused bool
	// Delay is the time between a request to [Scripted] and its effect.
	Delay time.Duration

	digest     string
	since      time.Time // when the effect becomes visible to queries
	inProgress bool      // the effect is in progress
	status     int       // status that is replayed for resends; 0 means success
	pending    int       // arrivals still being processed
}

// ledger holds the records, and logs their changes to a file.
type ledger struct {
	mu      sync.Mutex // guards all below
	file    *os.File
	records map[string]*Record
	err     error // the first write error
}

func openLedger(path string) (*ledger, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND|os.O_EXCL, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the remote's ledger: %w", err)
	}
	return &ledger{file: file, records: map[string]*Record{}}, nil
}

// with applies change to an operation's record. It logs e unless e.What is empty.
func (l *ledger) with(e entry, change func(*Record)) {
	e.At = time.Now()
	line, err := json.Marshal(e)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil && e.What != "" {
		_, err = l.file.Write(append(line, '\n'))
	}
	if err != nil && l.err == nil {
		l.err = fmt.Errorf("write the remote's ledger: %w", err)
	}
	r := l.records[e.Operation]
	if r == nil {
		r = &Record{Endpoint: e.Endpoint}
		l.records[e.Operation] = r
	}
	change(r)
}

func (l *ledger) close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, do := range []func() error{l.file.Sync, l.file.Close} {
		if err := do(); err != nil && l.err == nil {
			l.err = err
		}
	}
	return l.err
}
