//go:build trained

package trained_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"testing"

	"github.com/leasehold/leasehold/test/e2e/trained"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs lab.Programs

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }

const contextTokens = 768

// The models have no context_tokens, so only the server's error can start a compaction.
const settings = `
models:
  - {name: chat, api: chat, base_url: %[1]q, model: small, stream: true, params: {max_tokens: 96}}
  - {name: responses, api: responses, base_url: %[1]q, model: small, params: {max_output_tokens: 96}}
  - {name: anthropic, api: anthropic, base_url: %[1]q, model: small, params: {max_tokens: 96}}
tools:
  - name: refund
    kind: http
    description: Refund a charge.
    input_schema: {type: object, properties: {charge: {type: string}}, required: [charge]}
    config: {url: %[2]q, timeout: 15s, capabilities: {intent_key: /charge, once_within: 24h, max_request: 15s}}
`

// scene is llama-server, the stock processes, and a refund service that executes every request.
type scene struct {
	*lab.World

	t              *testing.T
	port, config   string
	server, worker *lab.Process
	refunds        *lab.Tool
	// streamed is set once a worker has stored a part of a reply.
	streamed bool
}

func setup(t *testing.T) *scene {
	t.Helper()
	s := &scene{World: labtest.New(t, &programs), t: t, port: "0", refunds: lab.NewTool(t)}
	s.startServer()
	s.config = s.File(lab.BaseSettings + fmt.Sprintf(settings, s.url("/v1"), s.refunds.URL+"/effects"))
	s.Start("dispatcher", lab.WithFile(s.config), lab.LongLeases()).Ready()
	s.Start("reconciler", lab.WithFile(s.config), lab.LongLeases()).Ready()
	s.startWorker()
	return s
}

func (s *scene) startWorker() {
	s.worker = s.Start("worker", lab.WithFile(s.config), lab.Set("worker.park_after", "2s")).Ready()
}

func (s *scene) startServer() {
	s.server, s.port = trained.StartServer(s.t, s.port, contextTokens)
}

func (s *scene) url(path string) string { return "http://127.0.0.1:" + s.port + path }

// untilGenerating waits until the server is in the middle of a reply.
func (s *scene) untilGenerating() {
	client := http.Client{Timeout: lab.Limit, Transport: &http.Transport{DisableKeepAlives: true}}
	// The slot keeps the count of its last reply while it reads a prompt, so only a rise shows output.
	lowest := contextTokens
	s.Until("the model to write", func() bool {
		resp, err := client.Get(s.url("/slots"))
		if err != nil {
			s.t.Fatal(err)
		}
		defer resp.Body.Close()
		var slots [1]struct {
			Busy bool `json:"is_processing"`
			Next [1]struct {
				Decoded int `json:"n_decoded"`
			} `json:"next_token"`
		}
		if err := json.NewDecoder(resp.Body).Decode(&slots); err != nil {
			s.t.Fatal(err)
		}
		decoded := slots[0].Next[0].Decoded
		lowest = min(lowest, decoded)
		return slots[0].Busy && decoded > lowest
	})
}

func (s *scene) cli(args ...string) string {
	return s.Leasehold(s.AsOperator(), append([]string{"--config", s.config}, args...)...).Must(s.t)
}
