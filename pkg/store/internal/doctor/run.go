package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// settingsSQL configures the transaction. As the first query, it also takes the snapshot. The search path stops a caller's
// schema from shadowing SQL operators, and makes findings show schema-qualified names. The lock timeout avoids waiting for
// a migration that has locked a table.
const settingsSQL = `SELECT set_config('statement_timeout', $1, true), set_config('lock_timeout', '2s', true),
  set_config('search_path', 'pg_catalog', true), set_config('TimeZone', 'UTC', true), set_config('DateStyle', 'ISO', true)`

// head and tail wrap each check's query.
const (
	head = `SELECT f.subject, f.detail, count(*) OVER () FROM (`
	tail = `) AS f(subject, detail) ORDER BY f.subject, f.detail LIMIT $1`
)

// Run sends all checks in one pipeline, and then reads the results. With one round trip per check, the backend would
// wait for the client inside the transaction. The reconciler's watchdog would then terminate the session.
func Run(p *pgconn.Pipeline, checks []Check, o Options) (found []Finding, err error) {
	defer func() { err = errors.Join(err, p.Close()) }()
	if err := sendAll(p, checks, o); err != nil {
		return nil, err
	}
	if _, err := readSegment(p); err != nil {
		return nil, err
	}
	var unfinished error
	for _, c := range checks {
		rows, err := readSegment(p)
		if err == nil {
			var f Finding
			f, err = findingOf(c, rows)
			if f.Total > 0 {
				found = append(found, f)
			}
		}
		if err != nil {
			unfinished = errors.Join(unfinished, fmt.Errorf("check %s: %w", c.Code, err))
			if affectsAllChecks(err) {
				return found, unfinished
			}
		}
		// The rollback to the savepoint fails only if the connection is broken.
		if _, err := readSegment(p); err != nil {
			return found, errors.Join(unfinished, err)
		}
	}
	return found, unfinished
}

// sendAll sends the whole transaction. Each sync ends a pipeline segment, and an error aborts
// only the rest of its own segment.
func sendAll(p *pgconn.Pipeline, checks []Check, o Options) error {
	timeout := strconv.FormatInt(cmp.Or(o.StatementTimeout, 30*time.Second).Milliseconds(), 10)
	p.SendQueryParams(`BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY`, nil, nil, nil, nil)
	p.SendQueryParams(settingsSQL, [][]byte{[]byte(timeout)}, []uint32{pgtype.TextOID}, nil, nil)
	p.SendQueryParams(`SAVEPOINT examination`, nil, nil, nil, nil)
	p.SendPipelineSync()

	values := [][]byte{
		strconv.AppendInt(nil, int64(cmp.Or(o.Samples, 20)), 10),
		intervalText(cmp.Or(o.Grace, time.Minute)),
		intervalText(cmp.Or(o.DoubtAge, 15*time.Minute)),
		[]byte(o.Scope.From.String()),
		[]byte(cmp.Or(o.Scope.Before, uuid.Max).String()),
		strconv.AppendBool(nil, o.Scope.Open),
		strconv.AppendBool(nil, o.Scope.first()),
	}
	// Give the types explicitly, because most checks use only some of the parameters.
	types := []uint32{pgtype.Int8OID, pgtype.IntervalOID, pgtype.IntervalOID, pgtype.UUIDOID, pgtype.UUIDOID, pgtype.BoolOID, pgtype.BoolOID}
	for _, c := range checks {
		settings, tables := o.Scope.prepare(c)
		if settings != "" {
			p.SendQueryParams(settings, nil, nil, nil, nil)
		}
		p.SendQueryParams(tables+head+c.sql+tail, values, types, nil, nil)
		p.SendPipelineSync()
		p.SendQueryParams(`ROLLBACK TO SAVEPOINT examination`, nil, nil, nil, nil)
		p.SendPipelineSync()
	}
	p.SendQueryParams(`COMMIT`, nil, nil, nil, nil)
	return p.Sync()
}

// readSegment reads one pipeline segment and returns the rows of its last statement.
func readSegment(p *pgconn.Pipeline) (rows [][][]byte, err error) {
	for {
		got, e := p.GetResults()
		switch got := got.(type) {
		case *pgconn.ResultReader:
			r := got.Read()
			rows = r.Rows
			err = errors.Join(err, r.Err)
			continue
		case *pgconn.PipelineSync:
			return rows, err
		}
		var refused *pgconn.PgError
		switch {
		case e == nil:
			return nil, errors.New("incomplete response from the database")
		case !errors.As(e, &refused) || refused.SeverityUnlocalized != "ERROR":
			return nil, errors.Join(err, e) // the connection is lost, so no sync will arrive
		}
		err = errors.Join(err, e)
	}
}

// affectsAllChecks reports whether err would also fail the other checks, as a missing privilege or
// table would.
func affectsAllChecks(err error) bool {
	var refused *pgconn.PgError
	return errors.As(err, &refused) && strings.HasPrefix(refused.Code, "42")
}

func findingOf(c Check, rows [][][]byte) (Finding, error) {
	f := Finding{Check: c}
	for _, row := range rows {
		total, err := strconv.ParseInt(string(row[2]), 10, 64)
		if err != nil {
			return Finding{}, fmt.Errorf("read total: %w", err)
		}
		f.Total = total
		f.Rows = append(f.Rows, Row{Subject: string(row[0]), Detail: string(row[1])})
	}
	return f, nil
}

func intervalText(d time.Duration) []byte {
	return append(strconv.AppendInt(nil, d.Microseconds(), 10), " microseconds"...)
}
