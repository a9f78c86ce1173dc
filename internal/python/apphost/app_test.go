package apphost_test

import (
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

func TestHandshakeStartsTheWorkflow(t *testing.T) {
	s := setup(t)
	s.accept().play(`
		< {"protocol":2,"token":"secret","workflow":"order"}
		> {"input":{"name":"Order","fields":["n"],"required":true},"result":{"name":"int"},"replay":false}
		< {"op":"start","task_id":"order-1","value":{"n":1}}
		> {"op":"return","value":12345678901234567890}
		< closed`)
	s.awaitRun(`{"status":"succeeded","result":12345678901234567890}`)
}

func TestFailedHandshakeParksTheRun(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ response, cause string }{
		"refusal":        {`{"op":"refuse","refused":"the token is wrong"}`, "refuses the worker: the token is wrong"},
		"another server": {`HTTP/1.1 400 Bad Request`, "does not respond as a server of workflows"},
	} {
		t.Run(name, func(t *testing.T) {
			s := setup(t)
			s.accept().play("< {}\n> " + c.response + "\n< closed")
			s.awaitRecord(c.cause)
			s.execution()
			s.awaitRun(`{"attempts":1,"last_error":null}`)
		})
	}
}

func TestAppThatIsNotRunningParksTheRun(t *testing.T) {
	s := setup(t, func(s *settings) {
		// A client's port refuses connections, and no other test can listen on it.
		client, err := net.DialTimeout("tcp", s.app.Address, waitLimit)
		must(t, err)
		t.Cleanup(func() { client.Close() })
		s.app.Address = client.LocalAddr().String()
	})
	s.awaitRecord("is not running")
}

func TestUnreadableTokenParksTheRun(t *testing.T) {
	s := setup(t, func(s *settings) { s.app.Token = func() (string, error) { return "", errors.New("no file") } })
	s.awaitRecord("cannot be called: no file")
}

func TestWelcomeCanAskForAReplayAfterEachNewStep(t *testing.T) {
	s := setup(t)
	const begin = `
		< {"protocol":2}
		> {"replay":true}
		< {"op":"start"}
		> {"op":"now","ref":1,"id":"a"}`
	s.accept().play(begin + "\n< closed")
	s.accept().play(begin + `
		< {"op":"reply","ref":1}
		> {"op":"sleep","ref":2,"id":"b","ms":1,"start":true}
		< {"op":"reply","ref":2}`)
}

func TestShutdownParksTheRunWithoutUsingAnAttempt(t *testing.T) {
	s := setup(t)
	s.execution().play(`
		> {"op":"sleep","ref":1,"id":"a","ms":3600000}
		> {"op":"shutdown"}
		< closed`)
	s.awaitRecord("the app is shutting down")
	s.execution().play(`> {"op":"return","value":1}`)
	s.awaitRun(`{"status":"succeeded","attempts":1}`)
}

func TestStalledAppParksTheRunWithThatCause(t *testing.T) {
	s := setup(t)
	s.execution().play(`
		> {"op":"shutdown","stalled":true}
		< closed`)
	s.awaitRecord("code blocks the app's event loop")
}

func shortLease(s *settings) {
	s.worker.LeaseTTL = 3 * time.Second
	s.worker.HeartbeatInterval = 700 * time.Millisecond
	s.worker.HeartbeatTimeout = 700 * time.Millisecond
	s.worker.TrustMargin = 200 * time.Millisecond
}

func TestLostConnectionAbandonsTheLease(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(*peer){
		"closed by the app": func(p *peer) { p.socket.Close() },
		"invalid JSON":      func(p *peer) { p.play(`> {"op":"result",`) },
	} {
		t.Run(name, func(t *testing.T) {
			s := setup(t, shortLease)
			app := s.execution().play(`
				> {"op":"do","ref":1,"id":"a"}
				< {"op":"execute","ref":1}`)
			lose(app)
			// The step has no outcome, so its function runs again.
			s.execution().play(`
				> {"op":"do","ref":1,"id":"a"}
				< {"op":"execute","ref":1}`)
			s.awaitRun(`{"attempts":2,"last_error":null}`)
		})
	}
}

func TestOversizedMessageBlocksTheRun(t *testing.T) {
	s := setup(t)
	app := s.execution()
	app.socket.SetWriteDeadline(time.Now().Add(waitLimit))
	// The write may fail, because the worker stops reading at its limit.
	app.socket.Write([]byte(`{"op":"return","value":"` + strings.Repeat("x", protocol.MaxValueBytes+1<<20)))
	s.awaitBlocked("exceeds the limit of 65 MiB. Pass a reference")
}
