package httptool

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/httpclient"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// errUnfit reports that no attempt can send the operation's request with this configuration.
var errUnfit = verdict.OwnError("the request does not match the tool's configuration")

func unfit(what string, err error) error { return fmt.Errorf("%w: %s: %w", errUnfit, what, err) }

// values returns the placeholder values for an operation.
func (s *spec) values(req tools.Request) (values, error) {
	key, err := s.keyOf(req.OperationID)
	if err != nil {
		return values{}, unfit("key", err)
	}
	tenant, _, _ := strings.Cut(string(req.OperationID), "/")
	v := values{request: req.Body, remoteIDIsPath: s.remoteIDIsPath, texts: map[string]string{
		exprOperation: string(req.OperationID),
		exprRun:       req.RunID.String(),
		exprStep:      string(req.StepID),
		exprTool:      req.Tool,
		exprTenant:    tenant,
		exprKey:       key,
		exprDigest:    req.Digest,

		exprIncarnation: strconv.FormatInt(int64(req.Fence.Incarnation), 10),
		exprEpoch:       strconv.FormatInt(int64(req.Fence.Epoch), 10),
	}}
	if req.RemoteID != "" {
		v.texts[exprRemote] = req.RemoteID
	}
	return v, nil
}

// buildCall builds the request that has the operation's effect.
func (s *spec) buildCall(v values, known *secret.Redactor) (sendonce.Request, error) {
	marks, err := s.callMarks(v)
	if err != nil {
		return sendonce.Request{}, err
	}
	return s.call.build(v, known, marks)
}

// build builds a request to e and adds marks to it. An error other than errUnfit may be temporary.
func (e endpoint) build(v values, known *secret.Redactor, marks []mark) (sendonce.Request, error) {
	req := sendonce.Request{Method: e.method, Header: make(http.Header)}

	raw, err := e.url.render(v)
	if err != nil {
		return req, unfit("url", err)
	}
	if req.URL, err = url.Parse(raw); err != nil {
		return req, unfit("url", err)
	}
	if e.secretPath != nil {
		path, err := v.read(e.secretPath)
		if err != nil {
			return req, err
		}
		path = (&url.URL{Path: strings.Trim(path, "/")}).EscapedPath()
		known.Learn(path)
		req.URL.Path = cmp.Or(req.URL.Path, "/")
		req.URL = req.URL.JoinPath(path)
	}
	body, err := e.render(v, known)
	if err != nil {
		return req, err
	}
	if err := e.addHeaders(req.Header, v, known); err != nil {
		return req, err
	}
	params := slices.Clip(e.params)
	for _, m := range marks {
		if m.place.Header != "" {
			if !httpclient.Sendable(m.value) {
				return req, unfit("header "+m.place.Header, httpclient.ErrUnsendable)
			}
			req.Header.Set(m.place.Header, m.value)
		}
		if m.place.Param != "" {
			params = append(params, param{name: m.place.Param, value: template{parts: []part{{literal: m.value}}}})
		}
		token := quote(m.value)
		if m.number {
			token = json.RawMessage(m.value)
		}
		if len(body) == 0 && m.place.Field+m.place.Pointer != "" {
			body = []byte("{}") // an optional body was omitted
		}
		if m.place.Field != "" {
			if body, err = addField(body, m.place.Field, token); err != nil {
				return req, unfit("field "+m.place.Field, err)
			}
		}
		if m.place.Pointer != "" {
			if body, err = addAt(body, m.place.Pointer, token); err != nil {
				return req, unfit("pointer "+m.place.Pointer, err)
			}
		}
	}
	if len(body) > 0 || e.formFields != nil {
		req.Header.Set("Content-Type", e.contentType)
		req.Body = body
	}
	req.URL.RawQuery, err = encodeParams(req.URL.RawQuery, params, v, known)
	return req, err
}

func (e endpoint) addHeaders(header http.Header, v values, known *secret.Redactor) error {
	inherited := len(e.headers) - e.ownHeaders
	for i, p := range e.headers {
		if i < inherited && slices.ContainsFunc(e.headers[inherited:], func(own param) bool { return strings.EqualFold(own.name, p.name) }) {
			continue
		}
		pairs, err := p.pairs(v, known)
		if err != nil {
			return err
		}
		for _, one := range pairs {
			if !httpclient.Sendable(one.value) {
				return unfit("header "+p.name, httpclient.ErrUnsendable)
			}
			header.Add(p.name, one.value)
		}
	}
	for name, value := range map[string]string{"Accept": "application/json", "User-Agent": "leasehold"} {
		if header[name] == nil {
			header.Set(name, value)
		}
	}
	return nil
}

// mark is a value, such as an ID or key, and its location in the request.
type mark struct {
	place  Place
	value  string
	number bool
}

func (s *spec) callMarks(v values) ([]mark, error) {
	list := append(s.identities(v),
		mark{place: s.incarnation, value: v.texts[exprIncarnation], number: true},
		mark{place: s.epoch, value: v.texts[exprEpoch], number: true},
		mark{place: s.key, value: v.texts[exprKey]})
	for _, m := range s.marks {
		value, err := m.value.render(v)
		if err != nil {
			return nil, unfit("mark", err)
		}
		list = append(list, mark{place: m.place, value: value})
	}
	return list, nil
}

func (s *spec) identities(v values) []mark {
	return []mark{{place: s.operationID, value: v.texts[exprOperation]}, {place: s.runID, value: v.texts[exprRun]}}
}

// queryMarks returns the operation ID and run ID, with their locations in a query. It omits the idempotency key, which would
// make the query a resend. It omits the incarnation and epoch, because a query from a stale sender is harmless. It adds no
// body fields, because the query defines its own body.
func (s *spec) queryMarks(v values) []mark {
	list := s.identities(v)
	for i := range list {
		list[i].place.Field, list[i].place.Pointer = "", ""
	}
	return list
}

// render returns the body.
func (e endpoint) render(v values, known *secret.Redactor) ([]byte, error) {
	switch {
	case e.formFields != nil:
		text, err := encodeParams("", e.formFields, v, known)
		return []byte(text), err
	case e.bodyless():
		return nil, nil
	case e.body == nil:
		if v.preview {
			return lookupMasked(v.request, "")
		}
		return v.request, nil
	}
	text, err := e.body.withoutOmitted(v).render(v)
	if err == nil && text != "" && !e.form && !json.Valid([]byte(text)) {
		err = errors.New("is not JSON once its placeholders are filled in")
	}
	if err != nil {
		return nil, unfit("body", err)
	}
	return []byte(text), nil
}

var errFieldTaken = errors.New("the request has a member of this name already")

// addField adds a member to a JSON object and keeps the bytes of the other members. Re-encoding
// them would round their numbers.
func addField(body []byte, name string, value json.RawMessage) ([]byte, error) {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(body, &members); err != nil || members == nil {
		return nil, errors.New("the request is not a JSON object")
	}
	if _, taken := members[name]; taken {
		return nil, errFieldTaken
	}
	end := len(body) - 1
	for body[end] != '}' { // only white space can follow
		end--
	}
	out := append([]byte(nil), body[:end]...)
	if len(members) > 0 {
		out = append(out, ',')
	}
	out = append(append(append(out, quote(name)...), ':'), value...)
	return append(out, body[end:]...), nil
}
