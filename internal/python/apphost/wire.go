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

// Each line on a connection is one JSON object. The worker sends hello, and the app replies with welcome. After that
// the worker sends the types of orders.go, and the app those of messages.go. The worker closes the connection.
//
// The app's types are in clients/python/src/leasehold/_app/wire.py. In a rolling deploy, the worker and the Python
// package can be of different releases. So both sides ignore JSON members that they do not know, and a member must keep
// its name and meaning.

type raw = json.RawMessage

const (
	protocolVersion = 1
	// maxMessage leaves room around the largest value.
	maxMessage = protocol.MaxValueBytes + 1<<20
)

type hello struct {
	Protocol int    `json:"protocol"`
	Token    string `json:"token"`
	Workflow string `json:"workflow"`
	// ReadsRoom allows a roomMessage, which an older worker would take for an invalid request.
	ReadsRoom bool `json:"reads_room"`
}

type welcome struct {
	Refused string       `json:"refused"`
	Input   hosting.Type `json:"input"`
	Result  hosting.Type `json:"result"`
	// Replay asks for a replay after every new step. The pytest fixture sets it.
	Replay bool `json:"replay"`
	// Overlaps says that the app sends a withdrawMessage when the code cancels a request. Only then may the worker run local
	// steps concurrently. An older Python package omits it.
	Overlaps bool `json:"overlaps"`
	// Room is how many parked executions the app has memory and descriptors for. An older package omits it.
	Room int64 `json:"room"`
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

// greet sends hello, and returns the app's response.
func (c *connection) greet(h hello) (welcome, error) {
	line, _ := json.Marshal(h)
	_ = c.writeLine(append(line, '\n')) // the read fails too
	var response welcome
	line, err := c.readLine()
	if err == nil {
		err = json.Unmarshal(line, &response)
	}
	return response, err
}

func (c *connection) send(o order) error {
	line := bytes.NewBufferString(`{"op":"` + o.op() + `"`)
	brace := line.Len()
	enc := json.NewEncoder(line)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(o); err != nil {
		return err
	}
	line.Bytes()[brace] = ',' // this joins the two objects, because every order has a member
	return c.writeLine(line.Bytes())
}

func (c *connection) receive() (message, error) {
	line, err := c.readLine()
	if err != nil {
		return nil, err
	}
	return decodeMessage(line)
}

func (c *connection) writeLine(line []byte) error {
	if len(line) > maxMessage {
		return errOversized
	}
	_, err := c.socket.Write(line)
	return err
}

// readLine returns bytes that are valid until its next call.
func (c *connection) readLine() ([]byte, error) {
	switch {
	case c.lines.Scan():
		return c.lines.Bytes(), nil
	case errors.Is(c.lines.Err(), bufio.ErrTooLong):
		return nil, errOversized
	}
	return nil, cmp.Or(c.lines.Err(), io.EOF)
}
