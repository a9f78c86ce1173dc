package mcptool

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// judgeCall classifies the result of a call.
func (a *adapter) judgeCall(x exchange, attempt int) tools.Outcome {
	if x.err != nil {
		return a.judgeFailure(x, attempt)
	}
	switch {
	case x.result.NeedsInput():
		return verdict.Plain(tools.Unknown, "the server asks for more input, which is not supported")
	case x.result.IsError:
		return a.judgeError(x.result, x.readOnly)
	}
	if a.cfg.inPattern {
		return a.confirmed(withImages(document(x.result), x.result.Content))
	}
	return a.confirmed(document(x.result))
}

// judgeError classifies a result with isError. Server SDKs set that flag for any
// exception in a handler, so it does not prove that nothing happened.
func (a *adapter) judgeError(result *mcp.CallToolResult, readOnly bool) tools.Outcome {
	fallback := verdict.Unknown("the tool reports an error")
	switch {
	case a.cfg.ErrorMeans != "":
		fallback.Kind = tools.Kind(a.cfg.ErrorMeans)
	case readOnly:
		fallback.Kind = tools.Rejected
	}
	isError := func(r ErrorRule) bool { return len(r.Codes) == 0 }
	return a.applyErrorRules(isError, text(result), document(result), fallback)
}

// applyErrorRules classifies an error by the first rule that is selected and matches.
func (a *adapter) applyErrorRules(selected func(ErrorRule) bool, message string, doc json.RawMessage, fallback verdict.Decision) tools.Outcome {
	var rules []verdict.Rule
	for i, r := range a.cfg.Errors {
		if selected(r) && (len(r.Contains) == 0 || slices.ContainsFunc(r.Contains, func(s string) bool { return strings.Contains(message, s) })) {
			rules = append(rules, verdict.When(fmt.Sprintf("errors[%d]", i), verdict.Condition{Pointer: r.Pointer, In: r.In}, tools.Kind(r.Means)))
		}
	}
	body := verdict.Complete(doc)
	d := verdict.Decide(body, rules, fallback)
	o := d.Outcome(body, verdict.Fields{})
	verdict.Append(&o, "", errors.New(message))
	if o.Kind == tools.Unknown {
		o.ErrorText = message
		o.Ended = tools.EndedWithError
	}
	return o
}

func (a *adapter) confirmed(doc json.RawMessage) tools.Outcome {
	d := verdict.Decision{Kind: tools.Succeeded, Reason: "confirmed"}
	return d.Outcome(verdict.Complete(doc), verdict.Fields{RemoteID: a.cfg.RemoteID, Result: a.cfg.Result})
}

// judgeQuery classifies the result of a query. A failed query is unknown, never absent.
func (a querier) judgeQuery(x exchange) tools.Outcome {
	switch {
	case x.err != nil:
		return verdict.Failure(tools.Unknown, "no response to the query", x.err)
	case x.result.NeedsInput() || x.result.IsError:
		return verdict.Failure(tools.Unknown, "the query failed", errors.New(text(x.result)))
	}
	q := a.cfg.Query
	if q.Found == "" && structured(x.result) == nil {
		return verdict.Plain(tools.Unknown, "the query's result is not JSON, and its text may say that nothing was found")
	}
	search := verdict.Search{Found: q.Found, More: q.More, MissingIsAbsent: q.MissingIsAbsent}
	doc, miss := search.Find(verdict.Complete(document(x.result)))
	if doc == nil {
		return miss.Outcome(verdict.Body{}, verdict.Fields{})
	}
	return a.confirmed(doc)
}

// document returns the workflow's result: the structured content, or else the single text if it is
// JSON, or else all content.
func document(r *mcp.CallToolResult) json.RawMessage {
	if doc := structured(r); doc != nil {
		return doc
	}
	raw, err := json.Marshal(map[string][]mcp.Content{"content": r.Content})
	if err != nil {
		return nil
	}
	return raw
}

// structured returns the structured content, or the one text if it is JSON, or nil.
func structured(r *mcp.CallToolResult) json.RawMessage {
	if r.StructuredContent != nil {
		if raw, err := json.Marshal(r.StructuredContent); err == nil {
			return raw
		}
	}
	if len(r.Content) == 1 {
		if t, ok := r.Content[0].(*mcp.TextContent); ok {
			if doc := []byte(strings.TrimPrefix(t.Text, "\uFEFF")); json.Valid(doc) {
				return doc
			}
		}
	}
	return nil
}

func text(r *mcp.CallToolResult) string {
	for _, c := range r.Content {
		if t, ok := c.(*mcp.TextContent); ok {
			return t.Text
		}
	}
	return "no error text"
}

// scalar returns the text of a JSON string, number or boolean, and "" for other values.
func scalar(value json.RawMessage) string {
	if len(value) == 0 || value[0] == '{' || value[0] == '[' {
		return ""
	}
	var s string
	if json.Unmarshal(value, &s) == nil {
		return s
	}
	return string(value)
}

// evidence is the record of an exchange that the ledger stores with its outcome.
type evidence struct {
	Server  string          `json:"server"`
	Tool    string          `json:"tool"`
	Written *bool           `json:"written,omitempty"`
	Status  int             `json:"status,omitempty"`
	Error   string          `json:"error,omitempty"`
	IsError bool            `json:"is_error,omitempty"`
	Result  json.RawMessage `json:"result,omitempty"`
	Cut     bool            `json:"result_cut,omitempty"`
	Began   time.Time       `json:"began,omitzero"`
	Took    float64         `json:"took_ms"`
}

const keptResult = 4 << 10

// finish marks a job as accepted, adds the evidence and redacts secrets.
func (a *adapter) finish(x exchange, o tools.Outcome, brief bool) tools.Outcome {
	verdict.MarkJob(&o, a.caps)
	known := a.server.known
	e := evidence{Tool: x.tool, Status: x.status, Took: float64(x.took.Microseconds()) / 1000}
	if !brief {
		e.Written, e.Began = &x.written, x.began.UTC()
	}
	e.Server = a.cfg.Server.URL
	if e.Server == "" {
		e.Server = a.cfg.Server.Command
	}
	if x.err != nil {
		e.Error = known.Line(x.err.Error())
	}
	if x.result != nil {
		e.IsError = x.result.IsError
		switch doc := document(x.result); {
		case brief && verdict.Repeats(o, doc):
		case len(doc) <= keptResult:
			e.Result = known.JSON(doc)
		default:
			e.Cut = true
		}
	}
	o.RetryAfter = x.after
	o.Answer, _ = json.Marshal(e) // plain values always encode
	if x.status >= http.StatusMultipleChoices {
		// Detail already has the status, inside the SDK's error text. OwnDetail omits that text, so add the status here.
		o.OwnDetail += fmt.Sprintf(" (HTTP %d)", x.status)
	}
	o.OwnDetail = known.Line(o.OwnDetail)
	o.Detail, o.RemoteID = known.Line(o.Detail), known.Text(o.RemoteID)
	o.Result, o.ErrorText = known.JSON(o.Result), known.Text(o.ErrorText)
	return o
}
