package toolstest

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// The dialects in this file follow each convention's documentation. The caller sets what the
// documentation leaves open, such as the key retention.

// Stripe simulates Stripe API v1, which keeps keys for a day, compares parameters
// and stores responses, including server errors.
func Stripe() Dialect {
	refuse := func(status int, kind, code string) func(http.ResponseWriter, string) {
		return func(w http.ResponseWriter, _ string) {
			Answer(w, status, map[string]any{"error": map[string]string{"type": kind, "code": code}})
		}
	}
	return Dialect{
		Retention: 24 * time.Hour, Compares: true, ReplayHeader: "Idempotent-Replayed",
		Mismatch: refuse(http.StatusBadRequest, "idempotency_error", ""),
		Busy:     refuse(http.StatusConflict, "invalid_request_error", "idempotency_key_in_use"),
		fail: func(w http.ResponseWriter, status int, message string) {
			kind := "invalid_request_error"
			if status >= http.StatusInternalServerError {
				kind = "api_error"
			}
			Answer(w, status, map[string]map[string]string{"error": {"type": kind, "message": message}})
		},
	}
}

// IETF simulates draft-ietf-httpapi-idempotency-key-header. Keys must be quoted
// RFC 9651 strings.
func IETF() Dialect {
	problem := func(status int, title string) func(http.ResponseWriter, string) {
		return func(w http.ResponseWriter, _ string) {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(status)
			_ = json.NewEncoder(w).Encode(map[string]string{"title": title})
		}
	}
	return Dialect{
		Compares: true,
		Name: func(r *http.Request, _ []byte) string {
			key := r.Header.Get("Idempotency-Key")
			if len(key) < 2 || key[0] != '"' || key[len(key)-1] != '"' {
				return "without quotes: " + key
			}
			return key[1 : len(key)-1]
		},
		Busy:     problem(http.StatusConflict, "A request is outstanding for this Idempotency-Key"),
		Mismatch: problem(http.StatusUnprocessableEntity, "Idempotency-Key is already used"),
	}
}

// AWS simulates a service with a client token of 33 to 64 characters in the query or body, and
// errors in XML.
func AWS() Dialect {
	return Dialect{
		Compares: true,
		Name: func(r *http.Request, body []byte) string {
			token := r.URL.Query().Get("ClientToken")
			if token == "" {
				var members map[string]any
				_ = json.Unmarshal(body, &members)
				token, _ = members["ClientToken"].(string)
			}
			if len(token) < 33 || len(token) > 64 {
				return "not a token: " + token
			}
			return token
		},
		NameOf:  short,
		Expired: expiredToken,
		Mismatch: func(w http.ResponseWriter, _ string) {
			xml(w, http.StatusBadRequest, "<Response><Errors><Error><Code>IdempotentParameterMismatch</Code></Error></Errors></Response>")
		},
		Busy: func(w http.ResponseWriter, _ string) {
			xml(w, http.StatusConflict, "<Response><Errors><Error><Code>ConflictException</Code></Error></Errors></Response>")
		},
	}
}

var uuid4 = regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`)

// AIP155 simulates an AIP-155 API that accepts only version 4 UUIDs and does not
// compare requests.
func AIP155() Dialect {
	return Dialect{
		Name: func(r *http.Request, _ []byte) string {
			id := r.URL.Query().Get("request_id")
			if !uuid4.MatchString(id) {
				return "not a UUID of version 4: " + id
			}
			return id
		},
		NameOf: func(id protocol.OperationID) string {
			key := protocol.UUIDKey(id)
			return key[:14] + "4" + key[15:]
		},
		Created: func(w http.ResponseWriter, e Effect) {
			Answer(w, http.StatusOK, map[string]string{"name": "things/" + e.ID})
		},
		Busy: func(w http.ResponseWriter, _ string) {
			Answer(w, http.StatusConflict, map[string]any{"error": map[string]any{"code": 409, "status": "ABORTED"}})
		},
	}
}

// Kubernetes simulates the API server, for names that start with prefix and a
// hyphen.
func Kubernetes(prefix string) Dialect {
	failure := func(w http.ResponseWriter, code int, reason string) {
		Answer(w, code, map[string]any{"kind": "Status", "status": "Failure", "reason": reason, "code": code})
	}
	object := func(e Effect) map[string]any {
		var o map[string]any
		_ = json.Unmarshal(e.Body, &o)
		metadata, _ := o["metadata"].(map[string]any)
		if e.Foreign || metadata == nil {
			metadata = map[string]any{"name": e.Name, "annotations": map[string]string{"leasehold.dev/operation-id": "another"}}
			o = map[string]any{"metadata": metadata}
		}
		metadata["uid"] = e.ID
		return o
	}
	return Dialect{
		Recognises: ByName,
		Name: func(r *http.Request, body []byte) string {
			if r.Method != http.MethodPost {
				return path.Base(r.URL.Path)
			}
			var o struct{ Metadata struct{ Name string } }
			_ = json.Unmarshal(body, &o)
			return o.Metadata.Name
		},
		NameOf: func(id protocol.OperationID) string {
			name, _ := protocol.DNSLabelKey(id, prefix)
			return name
		},
		Created: func(w http.ResponseWriter, e Effect) { Answer(w, http.StatusCreated, object(e)) },
		Found:   func(w http.ResponseWriter, e Effect) { Answer(w, http.StatusOK, object(e)) },
		Absent:  func(w http.ResponseWriter) { failure(w, http.StatusNotFound, "NotFound") },
		Taken:   func(w http.ResponseWriter, _ string) { failure(w, http.StatusConflict, "AlreadyExists") },
		// Kubernetes has no "in progress" response. A timeout is the closest.
		Busy: func(w http.ResponseWriter, _ string) { failure(w, http.StatusGatewayTimeout, "Timeout") },
	}
}

// S3 simulates an object store with conditional writes. Calls must send the
// precondition.
func S3() Dialect {
	return Dialect{
		Recognises: ByName,
		Name: func(r *http.Request, _ []byte) string {
			if r.Method == http.MethodPut && r.Header.Get("If-None-Match") != "*" {
				return "without a precondition"
			}
			return path.Base(r.URL.Path)
		},
		NameOf:  short,
		Expired: expiredToken,
		Created: func(w http.ResponseWriter, e Effect) {
			w.Header().Set("Etag", `"`+e.ID+`"`)
			w.WriteHeader(http.StatusOK)
		},
		Found: func(w http.ResponseWriter, e Effect) {
			for name, values := range e.Header {
				if strings.HasPrefix(name, "X-Amz-Meta-") {
					w.Header()[name] = values
				}
			}
			w.Header().Set("Etag", `"`+e.ID+`"`)
			w.WriteHeader(http.StatusOK)
		},
		Absent: func(w http.ResponseWriter) { w.WriteHeader(http.StatusNotFound) },
		Taken: func(w http.ResponseWriter, _ string) {
			xml(w, http.StatusPreconditionFailed, "<Error><Code>PreconditionFailed</Code></Error>")
		},
		Busy: func(w http.ResponseWriter, _ string) {
			xml(w, http.StatusConflict, "<Error><Code>ConditionalRequestConflict</Code></Error>")
		},
	}
}

// IssueTracker simulates a service that does not deduplicate and lists issues
// newest first. The first group of mark extracts the operation ID from an issue.
func IssueTracker(mark *regexp.Regexp) Dialect {
	issue := func(e Effect) map[string]any {
		var sent struct{ Title, Body string }
		_ = json.Unmarshal(e.Body, &sent)
		return map[string]any{"number": e.ID, "title": sent.Title, "body": sent.Body}
	}
	return Dialect{
		Recognises: NotAtAll,
		Name: func(r *http.Request, body []byte) string {
			var sent struct{ Body string }
			_ = json.Unmarshal(body, &sent)
			if found := mark.FindStringSubmatch(sent.Body); r.Method == http.MethodPost && found != nil {
				return found[1]
			}
			return ""
		},
		Created: func(w http.ResponseWriter, e Effect) { Answer(w, http.StatusCreated, issue(e)) },
		List: func(w http.ResponseWriter, all []Effect) {
			// The list always includes another client's issue.
			list := []map[string]any{{"number": "other", "title": "another's", "body": "leasehold"}}
			for i := len(all) - 1; i >= 0; i-- {
				list = append(list, issue(all[i]))
			}
			Answer(w, http.StatusOK, list)
		},
	}
}

// Accepting simulates an asynchronous API. It responds with 202 and a polling URL
// in a header such as Operation-Location. Polls return 200 and a state.
func Accepting(recognises Recognition, header string) Dialect {
	const at = "/operations/"
	state := func(w http.ResponseWriter, state, id string) {
		Answer(w, http.StatusOK, map[string]any{"status": state, "resource": map[string]string{"id": id}})
	}
	accept := func(w http.ResponseWriter, name string) {
		w.Header().Set(header, at+url.PathEscape(name))
		w.Header().Set("Retry-After", "7")
		Answer(w, http.StatusAccepted, map[string]string{"status": "accepted"})
	}
	return Dialect{
		Recognises: recognises,
		Name: func(r *http.Request, _ []byte) string {
			if r.Method != http.MethodPost {
				return strings.TrimPrefix(r.URL.Path, at)
			}
			return r.Header.Get("X-Operation-Id")
		},
		Created: func(w http.ResponseWriter, e Effect) { accept(w, e.Name) },
		Busy:    accept,
		Found:   func(w http.ResponseWriter, e Effect) { state(w, "Succeeded", e.ID) },
		Working: func(w http.ResponseWriter, _ string) {
			w.Header().Set("Retry-After", "7")
			state(w, "Running", "")
		},
	}
}

func short(id protocol.OperationID) string {
	name, _ := protocol.ShortKey(id, protocol.MaxShortKey)
	return name
}

func xml(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, fmt.Sprintf("<?xml version=\"1.0\"?>%s", text))
}

func expiredToken(w http.ResponseWriter, _ string) {
	xml(w, http.StatusBadRequest, "<Error><Code>ExpiredToken</Code></Error>")
}
