package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/internal/db/dbconn"
)

// ErrNoHints means that a listening connection receives no notifications, as behind a pooler in
// transaction mode. No work is lost, because polling finds it.
var ErrNoHints = errors.New("this connection receives no notifications (is it a pooler in transaction mode?)")

// echoLimit is how long echo waits for its test notification after sending it. A notification that is merely slow also
// causes ErrNoHints. The test is then repeated at the next call of Listen.
const echoLimit = 5 * time.Second

// Listen calls f for each notification on channel. It returns nil when ctx ends. It returns an
// error when the connection is lost; call it again after a pause. All calls share one connection,
// so f must not block.
//
// It returns ErrNoHints behind a pooler in transaction mode, or if a test notification on a private
// channel does not arrive within 5 s. A retry is then worthwhile only after a longer pause.
func (s *Store) Listen(ctx context.Context, channel string, f func(Hint)) error {
	sub := &subscription{channel: channel, f: f, failed: make(chan error, 1)}
	s.subscribe(sub)
	defer s.listener.remove(sub)
	select {
	case <-ctx.Done():
		return nil
	case err := <-sub.failed:
		if errors.Is(err, ErrNoHints) {
			s.channels.report(ctx, channel, false, s.logger)
		}
		return err
	}
}

// listener holds a subscription for each running call of Listen. The subscriptions share a connection, because
// PostgreSQL wakes every listening backend for each notification, whatever its channel.
type listener struct {
	mu   sync.Mutex // guards the fields, and is held while a subscription is called
	subs []*subscription
	stop context.CancelFunc // ends the current connection
}

type subscription struct {
	channel string
	f       func(Hint)
	failed  chan error
}

// subscribe replaces the listening connection by one that also serves sub.
func (s *Store) subscribe(sub *subscription) {
	l := s.listener
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stop != nil {
		l.stop()
	}
	ctx, stop := context.WithCancel(context.Background())
	l.subs, l.stop = append(l.subs, sub), stop
	channels := mapSlice(l.subs, func(sub *subscription) string { return sub.channel })
	s.work.Go(func() {
		err := s.listen(ctx, channels)
		l.each(ctx, func(sub *subscription) {
			select {
			case sub.failed <- err:
			default:
			}
		})
	})
}

func (l *listener) remove(sub *subscription) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.subs = slices.DeleteFunc(l.subs, func(other *subscription) bool { return other == sub })
	if len(l.subs) == 0 {
		l.stop()
	}
}

// each calls f for each subscription, unless the connection of ctx has been replaced.
func (l *listener) each(ctx context.Context, f func(*subscription)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ctx.Err() == nil {
		for _, sub := range l.subs {
			f(sub)
		}
	}
}

// listen serves the subscriptions on one connection, until that fails or ctx ends.
func (s *Store) listen(ctx context.Context, channels []string) error {
	conn, err := dbconn.Acquire(ctx, s.pool)
	if err != nil {
		return err
	}
	// The session keeps its LISTEN, so it must not return to the pool.
	c := conn.Hijack()
	defer func() {
		ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer stop()
		_ = c.Close(ctx)
	}()
	dbconn.ExpectSilence(c)
	if s.sharesBackends(ctx, c) {
		return ErrNoHints
	}
	// Stop listening if the server turns out to be a demoted primary.
	wait, stop := context.WithCancel(ctx)
	defer stop()
	invalidated := s.incarnations.invalidated()
	s.work.Go(func() {
		select {
		case <-invalidated:
			stop()
		case <-wait.Done():
		}
	})
	if err := s.echo(wait, c); err != nil {
		return err
	}
	// Listen to the real channels only after echo has succeeded. Behind an undetected pooler, a LISTEN stays on a
	// backend that other clients use. That is harmless for echo's private channel, which is never notified again.
	for _, channel := range channels {
		if _, err := c.Exec(wait, "LISTEN "+channelIdentifier(channel)); err != nil {
			return err
		}
	}
	s.listener.each(ctx, func(sub *subscription) {
		s.channels.report(ctx, sub.channel, true, s.logger)
		sub.f(Hint{}) // makes the subscriber poll once, because it missed all notifications before the LISTEN
	})
	for {
		n, err := s.awaitNotification(wait, c)
		if err != nil {
			return err
		}
		s.listener.each(ctx, func(sub *subscription) {
			if sub.channel == n.Channel {
				sub.f(Hint{n.Payload})
			}
		})
	}
}

// sharesBackends reports whether c leads to a pooler in transaction mode, where a LISTEN would stay on a backend that
// other clients use. It returns false if the detection fails. The test in echo then still shows whether notifications
// arrive.
func (s *Store) sharesBackends(ctx context.Context, c *pgx.Conn) bool {
	ctx, stop := context.WithTimeout(ctx, echoLimit)
	defer stop()
	shared, _ := dbconn.Lent(ctx, c, s.connectUnchecked)
	return shared
}

const echoSQL = `SELECT pg_notify($1, '')`

// echo tests whether c receives notifications. It sends one from another connection, and waits for it while c is idle. The
// test fails behind a pooler in transaction mode, which drops notifications for an idle client.
func (s *Store) echo(ctx context.Context, c *pgx.Conn) error {
	own := "leasehold_echo_" + rand.Text()
	if _, err := c.Exec(ctx, "LISTEN "+channelIdentifier(own)); err != nil {
		return err
	}
	if err := dbconn.Exec(ctx, s.pool, echoSQL, own); err != nil {
		return fmt.Errorf("send test notification: %w", err)
	}
	wait, stop := context.WithTimeout(ctx, echoLimit)
	defer stop()
	for {
		hint, err := c.WaitForNotification(wait)
		switch {
		case err == nil && hint.Channel != own:
			continue
		case err == nil:
			_, err = c.Exec(ctx, "UNLISTEN "+channelIdentifier(own))
			return err
		case ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded):
			return ErrNoHints
		default:
			return err
		}
	}
}

// channelStatus tracks which channels receive notifications, and logs changes.
type channelStatus struct {
	observer func(channel string, delivers bool) // may be nil

	mu    sync.Mutex
	known map[string]bool // guarded by mu
}

func newChannelStatus(observer func(string, bool)) *channelStatus {
	return &channelStatus{observer: observer, known: make(map[string]bool)}
}

func (h *channelStatus) report(ctx context.Context, channel string, delivers bool, log *slog.Logger) {
	h.mu.Lock()
	before, known := h.known[channel]
	h.known[channel] = delivers
	h.mu.Unlock()
	if h.observer != nil {
		h.observer(channel, delivers)
	}
	switch {
	case !delivers && (!known || before):
		log.WarnContext(ctx, "LISTEN is unavailable; polling for work", "channel", channel, "error", ErrNoHints)
	case delivers && known && !before:
		log.InfoContext(ctx, "notifications are available again", "channel", channel)
	}
}

// listenProbe is how often an idle listening connection is pinged. If a NAT or proxy dropped it
// without a FIN, the listener would otherwise wait forever (timgit/pg-boss#850).
const listenProbe = 15 * time.Second

// awaitNotification waits for one notification.
func (s *Store) awaitNotification(ctx context.Context, c *pgx.Conn) (*pgconn.Notification, error) {
	for {
		wait, stop := context.WithTimeout(ctx, s.pingInterval)
		hint, err := c.WaitForNotification(wait)
		stop()
		if err == nil {
			return hint, nil
		}
		if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return nil, err
		}
		probe, stop := context.WithTimeout(ctx, 2*time.Second)
		err = c.Ping(probe)
		stop()
		if err != nil {
			return nil, err
		}
	}
}

// channelIdentifier quotes a channel name; LISTEN takes no parameter.
func channelIdentifier(channel string) string { return pgx.Identifier{channel}.Sanitize() }
