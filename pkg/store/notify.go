package store

import (
	"context"
	"encoding/base64"
	"hash/fnv"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/internal/batch"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// The notification channels.
const (
	ChannelRuns       = "leasehold_runs"
	ChannelOperations = "leasehold_operations"
	ChannelResults    = "leasehold_results"
	// ChannelRounds tells reconcilers that an unknown operation may be due before their next poll.
	ChannelRounds = "leasehold_rounds"
)

// Hint is a notification that work may be available. It only reduces latency: polling finds the
// same work.
type Hint struct {
	// named concatenates the names of the subjects. If it is empty, any subject may be affected.
	named string
}

// Any reports whether the notification may concern any subject.
func (h Hint) Any() bool { return h.named == "" }

// Names yields the [HintName] or [ToolHintName] of each subject. Names are hashes, so two subjects
// occasionally share one.
func (h Hint) Names() iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := 0; i+hintNameLen <= len(h.named); i += hintNameLen {
			if !yield(h.named[i : i+hintNameLen]) {
				return
			}
		}
	}
}

const (
	hintNameLen = 11 // 64 bits in base64
	// maxNotifiedNames is how many names fit into a NOTIFY payload, which must be under 8,000 bytes.
	maxNotifiedNames = 700
)

// HintName is the name of an operation in notifications.
func HintName(id protocol.OperationID) string { return hintName(string(id)) }

// ToolHintName is the name of a tool in notifications on ChannelOperations.
func ToolHintName(tool string) string { return hintName(tool) }

func hintName(subject string) string {
	sum := fnv.New64a()
	_, _ = sum.Write([]byte(subject)) // a hash never fails
	return base64.RawStdEncoding.EncodeToString(sum.Sum(make([]byte, 0, 8)))
}

// notifier sends notifications after the writes that they announce. A lone notification is sent at once. Under load,
// many are merged into one. If a notification is lost, the work waits for the next poll.
type notifier struct {
	batcher *batch.Batcher[notification]
	stop    context.CancelFunc
	// latency extends the time limits for a distant database. It is set before the first notification.
	latency time.Duration
}

// notification is one request to notify a channel.
type notification struct {
	channel string
	names   []string // of the subjects; none means any subject
	count   int      // how many events it announces; more events lengthen the pause before the next NOTIFY
}

func newNotifier(s *Store) *notifier {
	ctx, stop := context.WithCancel(context.Background())
	return &notifier{stop: stop, batcher: batch.New(batch.Config[notification]{
		Flush: func(_ context.Context, list []notification, _ bool) { s.flushNotifications(ctx, list) },
		Size:  func(notification) (items, bytes int) { return 0, 0 }, // merging bounds the payload
		// Progress notifications are delayed longer (see pacing). They get their own queue, so that they do not delay
		// the notifications that start work.
		Partition: func(n notification) string { return strconv.FormatBool(n.channel == dbconn.ChannelProgress) },
	})}
}

// send queues a notification about the given operations. Without ids, the notification tells listeners that anything may
// have changed. send never blocks and never fails.
func (n *notifier) send(channel string, ids ...protocol.OperationID) {
	n.batcher.Add(notification{channel, mapSlice(ids, HintName), max(1, len(ids))})
}

// sendEvents announces that the runs with the given ids have new events.
func (n *notifier) sendEvents(runs ...string) {
	n.batcher.Add(notification{ChannelResults, mapSlice(runs, hintName), len(runs)})
}

// sendTools announces count new operations of the given tools. Without tools, it wakes
// all dispatchers.
func (n *notifier) sendTools(count int, tools []string) {
	n.batcher.Add(notification{ChannelOperations, mapSlice(tools, ToolHintName), count})
}

// sendProgress tells console processes that these runs have new events, so that they can wake the HTTP clients that wait for
// them. count is the number of events.
func (n *notifier) sendProgress(count int, runs ...protocol.RunID) {
	if len(runs) > 0 {
		names := mapSlice(runs, func(id protocol.RunID) string { return hintName(id.String()) })
		n.batcher.Add(notification{dbconn.ChannelProgress, names, count})
	}
}

// pacing returns how long a channel's notifications may wait to be merged. Progress notifications start no work, so they may
// wait longer: 3 ms for each event, up to 100 ms. A busy worker then sends only ten of them a second.
func pacing(channel string) batch.Policy {
	if channel == dbconn.ChannelProgress {
		return batch.Policy{PerItem: 3 * time.Millisecond, MaxLinger: 100 * time.Millisecond}
	}
	return batch.Notifications
}

const (
	// notifyTimeout, plus the notifier's latency, limits one NOTIFY.
	notifyTimeout = time.Second
	// closeTimeout, plus the notifier's latency, bounds how long an unreachable database delays Store.Close.
	closeTimeout = 250 * time.Millisecond
	// maxLatency caps notifier.latency, which is measured once, in Open. Without the cap, one slow first connection, as to a
	// serverless database that was waking up, would lengthen the timeout of every later shutdown.
	maxLatency = 5 * time.Second
)

// allowFor extends the notifier's timeouts by firstCall, the time that Open needed to connect and to run its first statement.
// That is enough for a distant database, because a notification needs at most the same round trips.
func (n *notifier) allowFor(firstCall time.Duration) { n.latency = min(firstCall, maxLatency) }

// close sends the queued notifications, so that the task of a command that exits at once still wakes a worker.
func (n *notifier) close() {
	defer n.stop()
	defer time.AfterFunc(closeTimeout+n.latency, n.stop).Stop()
	n.batcher.Close()
}

func (s *Store) flushNotifications(ctx context.Context, list []notification) {
	if ctx.Err() != nil {
		return
	}
	channels, payloads, count := mergeNotifications(list)
	limited, stop := context.WithTimeout(ctx, notifyTimeout+s.notifier.latency)
	defer stop()
	if err := dbconn.Notify(limited, s.pool, channels, payloads); err != nil && ctx.Err() == nil {
		s.logger.DebugContext(ctx, "failed to send notification", "channels", channels, "error", err)
	}
	batch.Linger(ctx, pacing(list[0].channel).Linger(count), nil, nil)
}

// mergeNotifications returns one payload for each channel, which lists the names in that channel's notifications. The
// payload is empty if a notification has no names, or if the names do not fit. An empty payload means that anything may
// have changed.
func mergeNotifications(list []notification) (channels, payloads []string, count int) {
	names, unnamed := map[string][]string{}, map[string]bool{}
	for _, n := range list {
		names[n.channel] = append(names[n.channel], n.names...)
		unnamed[n.channel] = unnamed[n.channel] || len(n.names) == 0
		count += n.count
	}
	for channel, subjects := range names {
		if channel == ChannelOperations { // tools repeat
			slices.Sort(subjects)
			subjects = slices.Compact(subjects)
		}
		if unnamed[channel] || len(subjects) > maxNotifiedNames {
			subjects = nil
		}
		channels, payloads = append(channels, channel), append(payloads, strings.Join(subjects, ""))
	}
	return channels, payloads, count
}
