package mcptool

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/internal/text/redact"
	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/tools/internal/procgroup"
)

// The SDK's command transport is not used. Its writes ignore deadlines if the server does not read,
// and it kills one process instead of the group.

// command is the transport to a server that is a child process.
type command struct {
	server Server
	known  *secret.Redactor
	stderr *stderr

	replied atomic.Bool // the process has written a response
}

func (c *command) responded() bool { return c.replied.Load() }

func (c *command) diagnosis() string {
	if end := c.stderr.end(); end != "" {
		return "its stderr ends with: " + end
	}
	return ""
}

// Connect starts the process. It implements mcp.Transport.
func (c *command) Connect(context.Context) (mcp.Connection, error) {
	// Not CommandContext: the process outlives the call that started it.
	cmd := exec.Command(c.server.Command, c.server.Args...) //nolint:noctx // the operator's command; ended by Close
	cmd.Dir = c.server.Dir
	for _, name := range []string{"PATH", "HOME", "TMPDIR", "LANG"} {
		if value, ok := os.LookupEnv(name); ok {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
	}
	for i, p := range c.server.Env {
		value, err := p.read(c.known)
		if err != nil {
			return nil, fmt.Errorf("server.env[%d]: %w", i, err)
		}
		cmd.Env = append(cmd.Env, p.Name+"="+value)
	}
	inRead, inWrite, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("make a pipe: %w", err)
	}
	outRead, outWrite, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("make a pipe: %w", err), inRead.Close(), inWrite.Close())
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = inRead, outWrite, c.stderr
	// A grandchild that keeps stderr open must not hold up Wait.
	cmd.WaitDelay = time.Second

	p := &process{in: inWrite, out: outRead, stderr: c.stderr, exited: make(chan struct{}), writeLock: make(chan struct{}, 1), replied: &c.replied}
	p.lines = bufio.NewScanner(outRead)
	p.lines.Buffer(make([]byte, 0, min(64<<10, c.server.MaxAnswer)), c.server.MaxAnswer)
	started := make(chan error)
	go func() {
		// The command dies with the thread that started it.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		group, err := procgroup.Start(cmd)
		_, _ = inRead.Close(), outWrite.Close() // the child's ends
		p.group = group
		started <- err
		if err == nil {
			_ = group.Wait() // also kills the server's children
		}
		close(p.exited)
	}()
	if err := <-started; err != nil {
		return nil, errors.Join(fmt.Errorf("start %s: %w", c.server.Command, err), inWrite.Close(), outRead.Close())
	}
	return p, nil
}

// process is the connection. It implements mcp.Connection.
type process struct {
	group  *procgroup.Group
	in     *os.File
	out    *os.File
	stderr *stderr
	lines  *bufio.Scanner
	exited chan struct{}

	writeLock chan struct{} // keeps lines from interleaving
	closing   sync.Once

	pending pendingReplies
	replied *atomic.Bool
}

// defaultWriteTimeout limits a write that has no deadline.
const defaultWriteTimeout = 5 * time.Second

func (p *process) Write(ctx context.Context, msg jsonrpc.Message) error {
	data, err := jsonrpc.EncodeMessage(msg)
	if err != nil {
		return fmt.Errorf("encode message: %w", err)
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, defaultWriteTimeout)
		defer cancel()
	}
	// A server that does not read blocks the current writer. Writers that wait for the lock must
	// still return at their own deadlines.
	select {
	case p.writeLock <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("write to the server: blocked by another write: %w", ctx.Err())
	}
	defer func() { <-p.writeLock }()
	return p.write(ctx, msg, append(data, '\n'))
}

// write writes one line. The caller holds writeLock.
func (p *process) write(ctx context.Context, msg jsonrpc.Message, data []byte) error {
	if err := ctx.Err(); err != nil {
		return err // the deadline passed while waiting for the lock
	}
	deadline, _ := ctx.Deadline()
	if err := p.in.SetWriteDeadline(deadline); err != nil {
		return fmt.Errorf("write to the server: %w", err)
	}
	// A context may also end before its deadline.
	over := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(over)
		_ = p.in.SetWriteDeadline(time.Unix(1, 0))
	})
	defer func() {
		if !stop() {
			<-over // otherwise it could interrupt the next write
		}
	}()
	if r := listReply(ctx, msg); r != nil {
		p.pending.add(ctx, msg.(*jsonrpc.Request).ID, r)
	}
	f := callStateFrom(ctx)
	if f != nil && isCall(msg) {
		if err := f.admit(); err != nil {
			return err
		}
		if redact.HasPolicy(ctx) {
			p.stderr.stopLogging()
		}
		p.pending.add(ctx, msg.(*jsonrpc.Request).ID, &f.reply)
		if err := f.beginWrite(); err != nil {
			return err
		}
	} else {
		f = nil
	}
	n, err := p.in.Write(data)
	if err == nil {
		return nil
	}
	if f != nil && n == 0 {
		f.markUnsent() // a pipe reports exactly how much was written
	}
	if n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
		// The pipe holds a partial line, and later writes would be read as its continuation. Close
		// the server's input.
		if f != nil {
			f.markPartial()
		}
		_ = p.in.Close()
	}
	return fmt.Errorf("write to the server: %w", err)
}

func isCall(msg jsonrpc.Message) bool {
	r, ok := msg.(*jsonrpc.Request)
	return ok && r.Method == methodCall
}

func (p *process) Read(context.Context) (jsonrpc.Message, error) {
	for p.lines.Scan() {
		if len(p.lines.Bytes()) == 0 {
			continue
		}
		msg, err := jsonrpc.DecodeMessage(p.lines.Bytes())
		if err != nil {
			return nil, fmt.Errorf("read from the server: %w", err)
		}
		if response, ok := msg.(*jsonrpc.Response); ok {
			p.replied.Store(true)
			if r := p.pending.take(response.ID); r != nil {
				r.record(p.lines.Bytes())
			}
		}
		return msg, nil
	}
	if err := p.lines.Err(); errors.Is(err, bufio.ErrTooLong) {
		return nil, errTooLong
	} else if err != nil {
		return nil, fmt.Errorf("read from the server: %w", err)
	}
	return nil, io.EOF
}

func (p *process) SessionID() string { return "" }

// exitGrace is how long a server may take to exit after its input is closed.
const exitGrace = 2 * time.Second

// Close closes the server's input, and kills it if it does not exit. When Close returns, every
// process of the group has exited or been killed.
func (p *process) Close() error {
	p.closing.Do(func() {
		_ = p.in.Close()
		wait := time.NewTimer(exitGrace)
		defer wait.Stop()
		select {
		case <-p.exited:
		case <-wait.C:
			p.group.Kill()
			<-p.exited
		}
		_ = p.out.Close()
	})
	return nil
}
