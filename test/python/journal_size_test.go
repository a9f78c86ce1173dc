//go:build suite

package python_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// echoInstructions repeats a request's instructions in the events of the Responses API, as OpenAI does.
func echoInstructions(model http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var request struct{ Instructions string }
		_ = json.Unmarshal(body, &request) // the model checks it
		r.Body = io.NopCloser(bytes.NewReader(body))
		reply := httptest.NewRecorder()
		model.ServeHTTP(reply, r)
		maps.Copy(w.Header(), reply.Header())
		w.WriteHeader(reply.Code)
		const start = `"response":{`
		_, _ = w.Write(bytes.ReplaceAll(reply.Body.Bytes(), []byte(start), fmt.Appendf(nil, `%s"instructions":%q,`, start, request.Instructions)))
	}
}

func TestHundredTurnsHaveUnder300kBOfJournal(t *testing.T) {
	t.Parallel()
	model := modeltest.Start(func(r modeltest.Request) modeltest.Reply {
		const text = "Order %d left our warehouse on Monday, and the carrier expects to deliver it to your address by Thursday afternoon."
		return modeltest.Reply{Text: fmt.Sprintf(text, r.Turn())}
	})
	t.Cleanup(model.Close)
	server := httptest.NewServer(echoInstructions(model.Config.Handler))
	t.Cleanup(server.Close)
	s := newSite(t, "turns:app", "[talk]", "[]")
	s.config += fmt.Sprintf(`models:
  - {name: chat, api: chat, model: scripted, base_url: %[1]q}
  - {name: responses, api: responses, model: scripted, base_url: %[1]q}
  - {name: anthropic, api: anthropic, model: scripted, base_url: %[1]q}
`, server.URL+"/v1")
	s.startRoles("worker")
	s.startServers(s.workflows)
	for _, api := range []string{"chat", "responses", "anthropic"} {
		s.SubmitAll(store.NewTask{TaskID: protocol.TaskID(api), Workflow: "talk", Input: []byte(strconv.Quote(api))})
		run := s.ActiveRun(protocol.TaskID(api))
		s.result(run)
		replies := s.Number(`SELECT count(payload #> '{do,raw}') FROM leasehold.run_journal WHERE run_id = $1`, run.String())
		// Whole rows as text, so that PostgreSQL's compression does not count.
		size := s.Number(`SELECT sum(octet_length(j::text)) FROM leasehold.run_journal j WHERE run_id = $1`, run.String())
		t.Logf("%s: %d bytes", api, size)
		if replies != 100 || size >= 300_000 {
			t.Errorf("%s: %d replies have %d bytes", api, replies, size)
		}
	}
}
