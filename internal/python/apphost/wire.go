package apphost

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/leasehold/leasehold/internal/python/hosting"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// A message is one line of JSON. The worker sends hello, and the app welcome. After that the worker sends
// orders, of which the first is "start", and the app sends requests. The worker closes the connection.

const (
	protocolVersion = 1
	// maxMessage leaves room around the largest value.
	maxMessage = protocol.MaxValueBytes + 1<<20
)

type hello struct {
	Protocol int    `json:"protocol"`
	Token    string `json:"token"`
	Workflow string `json:"workflow"`
}

type welcome struct {
	Refused string       `json:"refused"`
	Input   hosting.Type `json:"input"`
	Result  hosting.Type `json:"result"`
	// Replay asks for a replay after every new step. The pytest fixture sets it.
	Replay bool `json:"replay"`
}

// order is a message to the app. Op is one of:
//
//	start     run the workflow with the input Value
//	reply     request Ref has the outcome Value or Error
//	execute   run the function of request Ref, and send a result
//	stop      cancel that function
//	react     send a result once the code has had its turn to raise the last error
//	validate  check the signal Value against the type of step ID, and send a result
type order struct {
	Op     string          `json:"op"`
	Ref    int             `json:"ref"`
	ID     protocol.StepID `json:"id,omitempty"`
	Value  json.RawMessage `json:"value,omitempty"`
	Error  *stepError      `json:"error,omitempty"`
	TaskID protocol.TaskID `json:"task_id,omitempty"`
}

// request is a message from the app. execution.read, execution.end and execution.serve list the values of Op.
type request struct {
	Op  string          `json:"op"`
	Ref int             `json:"ref"`
	ID  protocol.StepID `json:"id"`
	// Name is that of a tool, workflow, signal or published value.
	Name  string          `json:"name"`
	Value json.RawMessage `json:"value"`
	// Timeout is the id of the innermost timeout around the request.
	Timeout protocol.StepID `json:"timeout"`
	// Start makes the step a future.
	Start bool `json:"start"`
	// Alone says that the execution has no other task, so no request can follow before the reply.
	Alone   bool              `json:"alone"`
	Futures []protocol.StepID `json:"futures"`
	Millis  int64             `json:"ms"`
	Input   hosting.Type      `json:"input"`
	Result  hosting.Type      `json:"result"`

	Undo     *undo                  `json:"undo"`
	Approval bool                   `json:"approval"`
	Version  protocol.EffectVersion `json:"version"`

	Queue            string `json:"queue"`
	ConcurrencyKey   string `json:"concurrency_key"`
	ConcurrencyLimit int    `json:"concurrency_limit"`

	Question string `json:"question"`

	Model modelRequest `json:"model"`
	// ForModel asks for the outcome of a call as text.
	ForModel bool `json:"for_model"`
	// Unread says that the code may not have read a model's reply, so this may be its reaction to a client's timeout.
	Unread bool `json:"unread"`

	Raised *raised              `json:"raised"`
	Misfit *hosting.MisfitError `json:"misfit"`
	Misuse protocol.Mismatch    `json:"misuse"`

	// derived says that the worker has chosen ID.
	derived bool
}

type undo struct {
	Tool      string          `json:"tool"`
	Request   json.RawMessage `json:"request"`
	Inherited bool            `json:"inherited"`
}

type connection struct {
	socket net.Conn
	lines  *bufio.Scanner
}

func newConnection(socket net.Conn) *connection {
	lines := bufio.NewScanner(socket)
	lines.Buffer(nil, maxMessage)
	return &connection{socket, lines}
}

func (c *connection) close() { _ = c.socket.Close() }

var errOversized = fmt.Errorf("a message between the worker and the app exceeds the limit of %d MiB", maxMessage>>20)

func send[M hello | order](c *connection, message M) error {
	var line bytes.Buffer
	enc := json.NewEncoder(&line)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(message); err != nil {
		return err
	}
	if line.Len() > maxMessage {
		return errOversized
	}
	_, err := c.socket.Write(line.Bytes())
	return err
}

func receive[M welcome | request](c *connection) (message M, err error) {
	switch {
	case c.lines.Scan():
		err = json.Unmarshal(c.lines.Bytes(), &message)
	case errors.Is(c.lines.Err(), bufio.ErrTooLong):
		err = errOversized
	default:
		err = cmp.Or(c.lines.Err(), io.EOF)
	}
	return message, err
}
