package apphost

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"net"

	"github.com/leasehold/leasehold/internal/hosted/requests"
)

// protocolVersion must equal wire.PROTOCOL of the Python package. Otherwise the app refuses the worker, and runs park.
const protocolVersion = 2

// connection implements requests.Connection.
type connection struct {
	socket net.Conn
	lines  *bufio.Scanner
}

func newConnection(socket net.Conn) *connection {
	lines := bufio.NewScanner(socket)
	lines.Buffer(nil, requests.MaxLine)
	return &connection{socket, lines}
}

func (c *connection) Close() { _ = c.socket.Close() }

// greet sends h, and returns the app's response.
func (c *connection) greet(h requests.Hello) (requests.Welcome, error) {
	line, _ := json.Marshal(h)
	_ = c.WriteLine(append(line, '\n')) // the read fails too
	var response requests.Welcome
	line, err := c.ReadLine()
	if err == nil {
		err = json.Unmarshal(line, &response)
	}
	return response, err
}

func (c *connection) WriteLine(line []byte) error {
	if len(line) > requests.MaxLine {
		return requests.ErrOversized
	}
	_, err := c.socket.Write(line)
	return err
}

func (c *connection) ReadLine() ([]byte, error) {
	switch {
	case c.lines.Scan():
		return c.lines.Bytes(), nil
	case errors.Is(c.lines.Err(), bufio.ErrTooLong):
		return nil, requests.ErrOversized
	}
	return nil, cmp.Or(c.lines.Err(), io.EOF)
}
