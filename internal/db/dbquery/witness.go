package dbquery

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbcall"
)

const markWitnessedSQL = `SELECT leasehold.mark_witnessed()`

// MarkWitnessed records in the database that one of its heartbeats is kept outside it.
func MarkWitnessed(ctx context.Context, db Database) error {
	call := dbcall.Retried("mark the database as witnessed", markWitnessedSQL)
	_, err := dbcall.Query(ctx, db.Pool(), call, func(pgx.CollectableRow) (struct{}, error) { return struct{}{}, nil })
	return err
}

// RecordedBeat is an acknowledged heartbeat that is kept outside the database.
type RecordedBeat struct {
	Incarnation, Number int64
	Nonce               uuid.UUID
	// AcceptedAt is the gate's time of acceptance when the heartbeat was committed. It is nil for a witness's heartbeat.
	AcceptedAt *time.Time
}

const reportMissingBeatSQL = `SELECT leasehold.report_missing_beat($1, $2, $3, $4)`

// ReportMissingBeat closes the gate if the database lacks b. It reports whether this call has closed it.
func ReportMissingBeat(ctx context.Context, db Database, b RecordedBeat) (bool, error) {
	call := dbcall.Retried("report a missing heartbeat", reportMissingBeatSQL, b.Incarnation, b.Number, b.Nonce, b.AcceptedAt)
	closed, err := dbcall.Query(ctx, db.Pool(), call, pgx.RowTo[bool])
	return err == nil && closed[0], err
}

// ServerAddress returns the hosts and ports of the DSN, whatever their order.
func (d Recovery) ServerAddress() string {
	config := d.pool.Config().ConnConfig
	addresses := []string{net.JoinHostPort(config.Host, strconv.Itoa(int(config.Port)))}
	for _, other := range config.Fallbacks {
		addresses = append(addresses, net.JoinHostPort(other.Host, strconv.Itoa(int(other.Port))))
	}
	slices.Sort(addresses)
	return strings.Join(slices.Compact(addresses), ",")
}

const acceptOriginalSQL = `SELECT leasehold.accept_original($1, $2, $3)`

// AcceptOriginal reopens the gate of a restarted server on an operator's word. It changes nothing on any other server, or if the
// gate's missing heartbeat is no longer missingBeat.
func (d Recovery) AcceptOriginal(ctx context.Context, missingBeat int64, actor, reason string) error {
	call := dbcall.Retried("accept the original server", acceptOriginalSQL, missingBeat, actor, reason)
	_, err := queryRecovery(ctx, d, call, func(pgx.CollectableRow) (struct{}, error) { return struct{}{}, nil })
	return err
}
