package pgtest

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// stepLimit bounds each step of the set-up and clean-up of a database or a session.
const stepLimit = time.Minute

// proxy gives the clients of one test the backends of a pool. Each test has its own port, so a
// client that outlives its test cannot reach the next one.
type proxy struct {
	listener net.Listener
	server   string // host:port
	backends *backendPool
	sessions sync.WaitGroup
	stop     context.CancelFunc
}

func startProxy(server string, backends *backendPool) (*proxy, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	running, stop := context.WithCancel(context.Background())
	p := &proxy{listener: listener, server: server, backends: backends, stop: stop}
	p.sessions.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			// A client that has just left may have an unread Terminate message, without which its backend is lost.
			context.AfterFunc(running, func() { _ = client.SetDeadline(time.Now().Add(time.Second)) })
			p.sessions.Go(func() { p.serve(client) })
		}
	})
	return p, nil
}

// close disconnects the remaining clients, and waits until their sessions have ended.
func (p *proxy) close() {
	_ = p.listener.Close()
	p.stop()
	p.sessions.Wait()
}

// session is one client's connection.
type session struct {
	conn   net.Conn
	client *pgproto3.Backend
	// toServer collects the client's messages until the next read from the client.
	toServer *bufio.Writer
}

func (s *session) Read(p []byte) (int, error) {
	if err := s.toServer.Flush(); err != nil {
		return 0, err
	}
	return s.conn.Read(p)
}

// serve handles one connection. Its client sees any error as a closed connection.
func (p *proxy) serve(conn net.Conn) {
	defer conn.Close()
	s := &session{conn: conn, toServer: bufio.NewWriter(io.Discard)}
	s.client = pgproto3.NewBackend(s, conn)
	first, _ := s.client.ReceiveStartupMessage()
	switch first := first.(type) {
	case *pgproto3.SSLRequest:
		_, _ = conn.Write([]byte("N"))
		p.serve(conn)
	case *pgproto3.CancelRequest:
		p.forwardCancel(first)
	case *pgproto3.StartupMessage:
		b, err := s.logIn(p.backends, first)
		if err != nil {
			return
		}
		if !s.relay(b) {
			b.disconnect()
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), stepLimit)
		defer cancel()
		p.backends.put(ctx, b)
	}
}

func (p *proxy) forwardCancel(request *pgproto3.CancelRequest) {
	p.backends.noteCancel(request.ProcessID)
	server, err := (&net.Dialer{Timeout: stepLimit}).DialContext(context.Background(), "tcp", p.server)
	if err != nil {
		return
	}
	defer server.Close()
	_ = server.SetDeadline(time.Now().Add(stepLimit))
	if send(server, request) == nil {
		_, _ = io.Copy(io.Discard, server) // it closes the connection once it has signalled the backend
	}
}

// logIn asks for the client's password, and passes on the server's greeting or refusal.
func (s *session) logIn(backends *backendPool, start *pgproto3.StartupMessage) (*backend, error) {
	if err := send(s.conn, &pgproto3.AuthenticationCleartextPassword{}); err != nil {
		return nil, err
	}
	reply, _ := s.client.Receive()
	password, ok := reply.(*pgproto3.PasswordMessage)
	if !ok {
		return nil, errors.New("the client sent no password")
	}
	ctx, cancel := context.WithTimeout(context.Background(), stepLimit)
	defer cancel()
	b, err := backends.get(ctx, login{start.Parameters, password.Password})
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		_ = send(s.conn, &pgproto3.ErrorResponse{Severity: "FATAL", Code: refusal.Code, Message: refusal.Message, Detail: refusal.Detail})
	}
	if err != nil {
		return nil, err
	}
	s.client.Send(&pgproto3.AuthenticationOk{})
	for name, value := range b.status {
		s.client.Send(&pgproto3.ParameterStatus{Name: name, Value: value})
	}
	s.client.Send(&pgproto3.BackendKeyData{ProcessID: b.PID(), SecretKey: b.SecretKey()})
	s.client.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	_ = s.client.Flush() // relay notices a client that has left
	return b, nil
}

// relay passes messages both ways. It reports whether the client has ended its session with every request answered.
func (s *session) relay(b *backend) (reusable bool) {
	var unanswered atomic.Int64
	var responses sync.WaitGroup
	responses.Go(func() { s.relayResponses(b.Frontend(), &unanswered) })
	defer func() {
		_ = s.conn.Close()
		_ = b.Conn().SetReadDeadline(time.Now()) // this ends relayResponses
		responses.Wait()
		_ = b.Conn().SetReadDeadline(time.Time{})
	}()

	s.toServer.Reset(b.Conn())
	for synced := true; ; {
		message, err := s.client.Receive()
		if err != nil {
			return false
		}
		switch message.(type) {
		case *pgproto3.Terminate:
			return s.toServer.Flush() == nil && synced && unanswered.Load() == 0
		case *pgproto3.Query, *pgproto3.Sync: // the server answers each with one ReadyForQuery
			unanswered.Add(1)
			synced = true
		default:
			synced = false
		}
		_ = send(s.toServer, message) // the next flush returns the error
	}
}

func (s *session) relayResponses(server *pgproto3.Frontend, unanswered *atomic.Int64) {
	defer s.conn.Close()
	for {
		message, err := server.Receive()
		if err != nil {
			return
		}
		if _, ready := message.(*pgproto3.ReadyForQuery); ready {
			unanswered.Add(-1)
		}
		s.client.Send(message)
		if server.ReadBufferLen() == 0 && s.client.Flush() != nil {
			return
		}
	}
}

func send(to io.Writer, message pgproto3.Message) error {
	encoded, err := message.Encode(nil)
	if err == nil {
		_, err = to.Write(encoded)
	}
	return err
}
