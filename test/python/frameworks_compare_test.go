//go:build suite && frameworks

package python_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/internal/testutil/transcripttest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/test/lab"
)

// If the plain agent answers, so must the durable one. Its effects are what the model meant, and it needs an operator only
// if the model insists on an extra member of a write.
func TestFrameworkDoesNoWorseThanPlain(t *testing.T) {
	t.Parallel()
	t.Run("pydantic", func(t *testing.T) {
		t.Parallel()
		plain, durable := startTranscripts(t, false), startTranscripts(t, true)
		s := newSiteIn(t, frameworkVenv(t, "all"), "frameworks.transcripts:app", "[settle]", "[]")
		s.config += fmt.Sprintf("models: [{name: main, model: scripted, api: chat, base_url: %q}]\n", durable.modelURL)
		s.environ = append(s.environ, "TRANSCRIPTS="+durable.service)
		s.startServers(s.tools, s.workflows)
		s.startRoles("worker", "dispatcher", "reconciler")
		for _, c := range durable.cases {
			input, err := json.Marshal(c)
			s.must(err)
			s.Submit(store.NewTask{TaskID: protocol.TaskID(c.Task), Workflow: "settle", Input: input})
		}
		wanted := s.runPlain(plain)
		for _, c := range durable.cases {
			if durable.byTask[c.Task].InsistsOnExtraMember() {
				s.Until(c.Task+" waits for an operator", func() bool {
					return s.Number(`SELECT count(*) FROM leasehold.run_waits WHERE run_id = $1 AND $2 = ANY (operations)`,
						s.ActiveRun(protocol.TaskID(c.Task)).String(), string(agent.RetryModel)) > 0
				})
				s.cli("run", "signal", c.Task, string(agent.RetryModel))
			}
		}
		s.awaitHealthy("all runs end", func() bool { return s.unfinished() == 0 })

		var plainAnswers, plainSound, durableSound int
		for _, c := range durable.cases {
			var got string
			s.must(json.Unmarshal([]byte(s.result(s.ActiveRun(protocol.TaskID(c.Task)))), &got))
			transcript, want := durable.byTask[c.Task], wanted[c.Task]
			faults := transcript.Faults(got == transcripttest.Answer)
			if want == transcripttest.Answer && got != want || faults != nil {
				t.Errorf("%s stream=%t: plain: %q; durable: %q, faults: %q", transcript.Name, c.Stream, want, got, faults)
			} else if got == transcripttest.Answer {
				durableSound++
			}
			if want == transcripttest.Answer {
				plainAnswers++
				if plain.byTask[c.Task].Faults(true) == nil {
					plainSound++
				}
			}
		}
		t.Logf("of %d runs, %d plain ones answer, and %d of those have the right effects. %d durable ones do both",
			len(durable.cases), plainAnswers, plainSound, durableSound)
		if plainAnswers == 0 {
			t.Error("the plain agent never answers, so nothing was compared")
		}
	})
}

// transcriptCase is the input of an agent in frameworks/transcripts.py.
type transcriptCase struct {
	Task   string `json:"task"`
	Stream bool   `json:"stream"`
}

// transcripts serves the model and the tools' service of each generated transcript, whole and streamed.
type transcripts struct {
	cases             []transcriptCase
	byTask            map[string]*transcripttest.Transcript
	modelURL, service string
}

// startTranscripts takes false for a plain agent, which cannot stop after a failed write.
func startTranscripts(t *testing.T, canStop bool) *transcripts {
	t.Helper()
	all := &transcripts{byTask: map[string]*transcripttest.Transcript{}}
	for number := range transcripttest.Count {
		for _, stream := range []bool{false, true} {
			transcript, task := transcripttest.Generate(number), fmt.Sprint("transcript-", number, "-", stream)
			transcript.Stops = canStop
			all.byTask[task] = transcript
			all.cases = append(all.cases, transcriptCase{task, stream})
		}
	}
	model := modeltest.Start(func(r modeltest.Request) modeltest.Reply { return all.byTask[r.Prompt()].Reply(r) })
	model.Lenient.Store(true)
	t.Cleanup(model.Close)
	mux := http.NewServeMux()
	mux.Handle("POST /pay/{task}", serveFunction(t, all, (*transcripttest.Transcript).Pay))
	mux.Handle("POST /resize/{task}", serveFunction(t, all, (*transcripttest.Transcript).Resize))
	service := httptest.NewServer(mux)
	t.Cleanup(service.Close)
	all.modelURL, all.service = model.BaseURL, service.Listener.Addr().String()
	return all
}

func serveFunction[A transcripttest.Payment | transcripttest.Resizing](
	t *testing.T, all *transcripts, function func(*transcripttest.Transcript, A) (string, error),
) http.HandlerFunc {
	t.Helper()
	return func(w http.ResponseWriter, r *http.Request) {
		var arguments A
		if err := json.NewDecoder(r.Body).Decode(&arguments); err != nil {
			t.Errorf("read the arguments of %s: %v", r.URL, err)
		}
		result, err := function(all.byTask[r.PathValue("task")], arguments)
		if err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		io.WriteString(w, result)
	}
}

// runPlain runs the agents in a process without a worker, and returns their answers by task.
func (s *site) runPlain(all *transcripts) (answers map[string]string) {
	s.t.Helper()
	cases, err := json.Marshal(all.cases)
	s.must(err)
	ctx, cancel := context.WithTimeout(s.Ctx, 2*lab.Limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, s.python, "-m", "frameworks.transcripts", all.modelURL)
	cmd.Env = append(append(os.Environ(), s.environ...), "TRANSCRIPTS="+all.service)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(cases), s.t.Output()
	out, err := cmd.Output()
	s.must(err)
	s.must(json.Unmarshal(out, &answers))
	return answers
}
