package sqltool

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// refused returns the outcome of a failed statement, which had no effect. Only the configured
// errors reject the request.
func (a *adapter) refused(err error) tools.Outcome {
	o := a.outcome(tools.NotExecuted, "rolled back", err)
	if errors.Is(err, errNoRow) {
		o.Kind, o.Result = tools.Rejected, []byte(`{"error":{"message":"no row"}}`)
		return o
	}
	pg, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || pg.Severity != "ERROR" && pg.SeverityUnlocalized != "ERROR" {
		return o
	}
	if slices.Contains(a.Rejects, pg.Code) || len(pg.Code) == 5 && slices.Contains(a.Rejects, pg.Code[:2]) {
		o.Kind = tools.Rejected
		o.Result, _ = json.Marshal(map[string]any{"error": map[string]string{
			"code": pg.Code, "message": a.known.Text(pg.Message), "constraint": pg.ConstraintName,
		}})
	}
	return o
}

// succeeded returns the outcome of an effect with the recorded result.
func (a *adapter) succeeded(detail string, result []byte) tools.Outcome {
	body := verdict.Complete(result)
	oversized := a.MaxAnswer > 0 && len(result) > a.MaxAnswer
	if oversized {
		body = verdict.Oversized(a.MaxAnswer)
	}
	o := verdict.Decision{Kind: tools.Succeeded, Reason: detail}.Outcome(body, verdict.Fields{RemoteID: a.RemoteID})
	if oversized {
		o.Answer = json.RawMessage(`{"oversized":true}`)
	}
	return o
}

// outcome returns an outcome of the given kind with err as its evidence.
func (a *adapter) outcome(kind tools.Kind, what string, err error) tools.Outcome {
	o := verdict.Failure(kind, what, err)
	evidence := map[string]string{"stage": what, "error": a.known.Text(err.Error())}
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok {
		evidence["sqlstate"], evidence["constraint"] = pg.Code, pg.ConstraintName
		o.OwnDetail = what + ": SQLSTATE " + pg.Code
	}
	if refused, ok := errors.AsType[*pgconn.ConnectError](err); ok {
		o.OwnDetail = what + ": " + dbconn.Describe(refused)
	} else if errors.Is(err, errStandby) {
		o.OwnDetail = what + ": " + dbconn.Describe(err)
	}
	o.Detail = strings.Join(strings.Fields(what+": "+evidence["error"]), " ")
	o.Answer, _ = json.Marshal(evidence) // strings always encode
	return o
}
