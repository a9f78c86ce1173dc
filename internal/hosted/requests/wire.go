package requests

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Each line on a connection is one JSON object. The worker sends Hello, and the app replies with Welcome. After that
// the worker sends the types of orders.go, and the app those of messages.go. The worker closes the connection.
//
// The app's types are in clients/python/src/leasehold/_app/wire.py. A change that the other side would
// misread must raise the protocol's version on both sides. The app then refuses a worker of another version.

type raw = json.RawMessage

// MaxLine is the limit of a line in bytes. It leaves room around the largest value.
const MaxLine = protocol.MaxValueBytes + 1<<20

// ErrOversized is the error of a line that exceeds MaxLine.
var ErrOversized = fmt.Errorf("a message between the worker and the app exceeds the limit of %d MiB", MaxLine>>20)

// Connection links one execution with its app. Any goroutine may call Close.
type Connection interface {
	// ReadLine returns bytes that are valid until its next call.
	ReadLine() ([]byte, error)
	WriteLine(line []byte) error
	Close()
}

// Hello is the first line on a connection.
type Hello struct {
	Protocol int    `json:"protocol"`
	Token    string `json:"token"`
	Workflow string `json:"workflow"`
}

// Welcome is the app's response to Hello.
type Welcome struct {
	Refused string       `json:"refused"`
	Input   hosting.Type `json:"input"`
	Result  hosting.Type `json:"result"`
	// Replay asks for a replay after every new step. The pytest fixture sets it.
	Replay bool `json:"replay"`
	// Room is how many parked executions the app has memory and descriptors for.
	Room int64 `json:"room"`
}

func writeOrder(c Connection, o order) error {
	line := bytes.NewBufferString(`{"op":"` + o.op() + `"`)
	brace := line.Len()
	enc := json.NewEncoder(line)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(o); err != nil {
		return err
	}
	line.Bytes()[brace] = ',' // this joins the two objects, because every order has a member
	return c.WriteLine(line.Bytes())
}

func readMessage(c Connection) (message, error) {
	line, err := c.ReadLine()
	if err != nil {
		return nil, err
	}
	return decodeMessage(line)
}
