package apphost_test

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"
)

// peer is the app's side of one connection. Its scripts are JSON text, so that they do not change with the Go types.
type peer struct {
	scene  *scene
	socket net.Conn
	// lines has the worker's messages. It is closed when the connection ends.
	lines chan string
}

// accept waits for the worker's next connection. The peer ends each pause at once, as if its code did nothing in it.
func (s *scene) accept() *peer {
	s.t.Helper()
	return s.newPeer(true)
}

func (s *scene) newPeer(endsPauses bool) *peer {
	s.t.Helper()
	s.listener.SetDeadline(time.Now().Add(waitLimit))
	socket, err := s.listener.Accept()
	must(s.t, err)
	s.t.Cleanup(func() { socket.Close() })
	p := &peer{s, socket, make(chan string, 100)}
	go p.read(s.t.Context(), endsPauses)
	return p
}

// read passes the worker's messages on to the script. If it ends the pauses, it holds a reply back until it has ended the
// reply's pause. Otherwise the script's next message could fall into the pause.
func (p *peer) read(ctx context.Context, endsPauses bool) {
	defer close(p.lines)
	var held []string
	paused := false
	for reader := bufio.NewReader(p.socket); ; {
		line, err := reader.ReadString('\n')
		if paused && strings.HasPrefix(line, `{"op":"react"`) {
			io.WriteString(p.socket, `{"op":"result","ref":0}`+"\n") // the next read reports a broken connection
			paused = false
		} else if line != "" {
			held = append(held, line)
			paused = paused || endsPauses && strings.Contains(line, `"pauses":true`)
		}
		for ; len(held) > 0 && (!paused || err != nil); held = held[1:] {
			select {
			case p.lines <- held[0]:
			case <-ctx.Done():
				return
			}
		}
		if err != nil {
			return
		}
	}
}

const handshake = `
	< {"protocol":2}
	> {}
	< {"op":"start"}`

// execution accepts the worker's next connection, and plays it up to the start of the workflow.
func (s *scene) execution() *peer {
	s.t.Helper()
	return s.accept().play(handshake)
}

// pausing is execution for a script that receives and ends the pauses itself.
func (s *scene) pausing() *peer {
	s.t.Helper()
	return s.newPeer(false).play(handshake)
}

// replay announces a shutdown, and returns the execution that follows.
func (p *peer) replay() *peer {
	p.scene.t.Helper()
	p.play(`
		> {"op":"shutdown"}
		< closed`)
	return p.scene.execution()
}

// play runs a script. Each of its lines is one of:
//
//	> TEXT     send the text
//	< PATTERN  receive a message that matches the JSON pattern
//	< closed   see the worker close the connection, without another message
//
// An object matches if it has the pattern's members. A member that is null in the pattern must be null or absent, and so
// must "error" unless the pattern has it. A string that starts with ~ is a regular expression.
func (p *peer) play(script string) *peer {
	t := p.scene.t
	t.Helper()
	lines := strings.Split(strings.TrimSpace(script), "\n") // t.Helper has no effect in a loop over an iterator
	for _, line := range lines {
		p.socket.SetWriteDeadline(time.Now().Add(waitLimit))
		direction, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch direction {
		case ">":
			_, err := io.WriteString(p.socket, text+"\n")
			must(t, err)
		case "<":
			p.expect(text)
		default:
			t.Fatalf("the script's line %q starts with neither > nor <", line)
		}
	}
	return p
}

func (p *peer) expect(pattern string) {
	t := p.scene.t
	t.Helper()
	var line string
	select {
	case line = <-p.lines:
	case <-time.After(waitLimit):
		t.Fatalf("received nothing, want %s", pattern)
	}
	if pattern == "closed" && line == "" {
		return
	}
	if pattern == "closed" || line == "" {
		t.Fatalf("received %q, want %s", cmp.Or(line, "closed"), pattern)
	}
	want := parse(t, pattern).(map[string]any)
	if _, ok := want["error"]; !ok {
		want["error"] = nil
	}
	if !matches(want, parse(t, line)) {
		t.Fatalf("received %swant %s", line, pattern)
	}
}

func parse(t *testing.T, text string) (value any) {
	t.Helper()
	dec := json.NewDecoder(strings.NewReader(text))
	dec.UseNumber()
	if err := dec.Decode(&value); err != nil {
		t.Fatalf("parse %s: %v", text, err)
	}
	return value
}

func matches(pattern, value any) bool {
	switch pattern := pattern.(type) {
	case map[string]any:
		object, ok := value.(map[string]any)
		for name, member := range pattern {
			ok = ok && matches(member, object[name])
		}
		return ok
	case string:
		if expression, ok := strings.CutPrefix(pattern, "~"); ok {
			text, ok := value.(string)
			return ok && regexp.MustCompile(expression).MatchString(text)
		}
	}
	return reflect.DeepEqual(pattern, value)
}
