package httpserver

import (
	"fmt"
	"io"
	"net/http"
	"time"
)

const (
	// eventWrite bounds one write to a client that does not read.
	eventWrite = 10 * time.Second
	// keepAlive is well below the idle timeouts of proxies.
	keepAlive = 15 * time.Second
)

// Events writes a response of server-sent events. The server's write timeout does not apply to it.
type Events struct {
	w         http.ResponseWriter
	lastWrite time.Time
}

// StartEvents sends the header, and the delay after which the client should reconnect.
func StartEvents(w http.ResponseWriter, retry time.Duration) (*Events, error) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // for nginx
	e := &Events{w: w}
	return e, e.write(fmt.Sprintf("retry: %d\n\n", retry.Milliseconds()))
}

// Send writes an event. id may be empty, and no argument may contain a line break.
func (e *Events) Send(id, name string, data []byte) error {
	if id != "" {
		id = "id: " + id + "\n"
	}
	return e.write(fmt.Sprintf("%sevent: %s\ndata: %s\n\n", id, name, data))
}

// KeepAlive writes a comment if nothing has been written for a while.
func (e *Events) KeepAlive() error {
	if time.Since(e.lastWrite) < keepAlive {
		return nil
	}
	return e.write(": keep-alive\n\n")
}

func (e *Events) write(text string) error {
	response := http.NewResponseController(e.w)
	e.lastWrite = time.Now()
	_ = response.SetWriteDeadline(e.lastWrite.Add(eventWrite)) // if this fails, the server's timeout applies
	// HTTP/2 would reset an idle stream at the deadline.
	defer func() { _ = response.SetWriteDeadline(time.Time{}) }()
	if _, err := io.WriteString(e.w, text); err != nil {
		return err
	}
	return response.Flush()
}
