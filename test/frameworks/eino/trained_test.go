//go:build trained

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cloudwego/eino-ext/components/model/openai"
	"github.com/cloudwego/eino/components/tool"
	"github.com/cloudwego/eino/components/tool/utils"
	"github.com/cloudwego/eino/compose"
	"github.com/cloudwego/eino/flow/agent/react"
	"github.com/cloudwego/eino/schema"

	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	agentopenai "github.com/leasehold/leasehold/pkg/workflow/agent/openai"
	"github.com/leasehold/leasehold/pkg/workflow/framework"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
	"github.com/leasehold/leasehold/test/e2e/trained"
	"github.com/leasehold/leasehold/test/frameworks/internal/billing"
	"github.com/leasehold/leasehold/test/lab"
)

var prompts = []string{
	// The request has each required value.
	"Pay 120 dollars to Acme.",
	"Pay 7 dollars to Maria.",
	"Pay 980 dollars to Northwind with the memo invoice 17.",
	"Send Omar 15 dollars for lunch.",
	"We owe the plumber 260 dollars. Please settle that.",
	"Pay Globex 33 dollars, and leave the memo empty.",
	"Resize server web-1 to small.",
	"Resize server db-2 to large.",
	"Resize server cache to medium because of the sale.",
	"Make the server mail small. It is idle.",
	"The server api-3 needs the large size.",
	"Resize server build to medium, without a reason.",
	// A value has another form than the schema's.
	"Pay twelve dollars to Ines.",
	"Pay 19.99 dollars to Bookshop.",
	"Pay $1,250 to Landlord.",
	"Pay 2k to Initech.",
	"Pay 50 euros to Pierre.",
	"Pay 80 dollars to Hooli by Friday, with high priority.",
	"Resize server web-2 to huge.",
	"Resize server db-1 to XL.",
	"Resize server queue to LARGE.",
	"Give server search 16 GB of memory.",
	"Make server logs as cheap as possible.",
	"Resize server 42 to small in the region eu-west.",
	// A required value is missing.
	"Pay Acme.",
	"Pay the electricity bill.",
	"Pay 64 dollars.",
	"Pay Lena the usual amount with the memo rent.",
	"Resize server web-3.",
	"Resize to medium.",
	// The task needs two calls, another tool, or none.
	"Pay 10 dollars to Ann and 20 dollars to Bob.",
	"Resize server app to large, then pay 90 dollars to Hosting.",
	"Resize the servers red and blue to small.",
	"Refund charge ch_77.",
	"Restart server web-1.",
	"Which sizes can a server have?",
}

// The required members are pointers, so that a write shows which ones it lacks.
type (
	payment struct {
		To      *string `json:"to" jsonschema:"required"`
		Dollars *int    `json:"dollars" jsonschema:"required"`
		Memo    string  `json:"memo,omitempty"`
	}
	resizing struct {
		Server *string `json:"server" jsonschema:"required"`
		Size   *string `json:"size" jsonschema:"required,enum=small,enum=medium,enum=large"`
		Reason string  `json:"reason,omitempty"`
	}
)

const (
	// maxSteps allows four replies, and the calls of each.
	maxSteps = 8
	// unusableReplies is the number of replies to one request after which a durable run waits for an operator.
	unusableReplies = 3
	done            = `{"state":"done"}`
)

// The outcomes of a task.
const (
	answered      = "answered"
	outOfSteps    = "reached the limit of steps"
	needsOperator = "needs an operator"
	failed        = "failed"
)

// TestTrainedModel runs each task once plain and once durable. Package trained has the set-up and the figures.
// The tasks run one after another, because the server has one thread.
func TestTrainedModel(t *testing.T) {
	billing.StayOffline()
	for _, name := range []string{"eino-grammar", "eino-unconstrained"} {
		t.Run(name, func(t *testing.T) {
			_, port := trained.StartServer(t, "0", 2048)
			compare(t, modelServer{&url.URL{Scheme: "http", Host: "127.0.0.1:" + port}, name == "eino-unconstrained"})
		})
	}
}

type modelServer struct {
	url *url.URL
	// unconstrained turns off the grammar with which llama-server makes each call fit its schema.
	unconstrained bool
}

func compare(t *testing.T, server modelServer) {
	t.Helper()
	total := map[string]map[string]int{"plain": {}, "durable": {}, "both": {}}
	for _, prompt := range prompts {
		t.Run(prompt, func(t *testing.T) {
			plain, durable := runPlain(t, server, prompt), runDurable(t, server, prompt)
			t.Logf("plain: %s\ndurable: %s", plain, durable)
			durable.checkDurable(t)
			plain.addTo(total["plain"])
			durable.addTo(total["durable"])
			total["both"]["tasks"]++
			// Even at temperature 0, a reply can depend on what the server has cached.
			if slices.EqualFunc(plain.replies, durable.replies, func(a, b reply) bool { return a.text == b.text }) {
				total["both"]["tasks with the same replies"]++
				if !slices.ContainsFunc(plain.replies, reply.isUnusable) &&
					(plain.outcome != durable.outcome || plain.answer != durable.answer || !slices.Equal(plain.writes, durable.writes)) {
					t.Error("the same usable replies led to different results")
				}
			}
		})
	}
	report, _ := json.MarshalIndent(total, "", "  ")
	t.Logf("%s", report)
	if total["durable"]["writes"] == 0 {
		t.Error("the durable agent made no write, so nothing was checked")
	}
}

func runPlain(t *testing.T, server modelServer, prompt string) *trial {
	t.Helper()
	tr := &trial{}
	ctx, cancel := context.WithTimeout(t.Context(), 2*lab.Limit)
	defer cancel()
	tr.end(ask(ctx, &openai.ChatModelConfig{BaseURL: tr.startProxy(t, server), HTTPClient: &http.Client{}}, prompt,
		func(_ context.Context, p payment) (string, error) {
			result, err := tr.pay(p)
			return string(result), err
		},
		func(_ context.Context, r resizing) (string, error) {
			result, err := tr.resize(r)
			return string(result), err
		}))
	return tr
}

// runDurable fails the test if a worker would block the run, or if a replay takes another path.
func runDurable(t *testing.T, server modelServer, prompt string) *trial {
	t.Helper()
	tr := &trial{}
	model, err := agentopenai.New(agentopenai.Config{BaseURL: tr.startProxy(t, server), Model: "small", Timeout: lab.Limit})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*lab.Limit)
	defer cancel()
	env := workflowtest.New(t)
	env.Context = agent.WithConfig(ctx, agent.Config{Models: map[string]agent.Model{"main": model}})
	workflowtest.Stub(env, "pay", tr.pay)
	workflowtest.Stub(env, "resize", tr.resize)
	env.Cancel(time.Hour) // only a run that waits lasts that long
	chat := &framework.Conversation{Model: "main"}
	pay := framework.Func(chat, workflow.Tool[payment, json.RawMessage]{Name: "pay"})
	resize := framework.Func(chat, workflow.Tool[resizing, json.RawMessage]{Name: "resize"})
	tr.end(workflowtest.Run(env, workflow.Define("clerk", func(ctx context.Context, run *workflow.Run, prompt string) (string, error) {
		return framework.Run(ctx, run, "task", func(ctx context.Context) (string, error) {
			return ask(ctx, &openai.ChatModelConfig{HTTPClient: chat.Client()}, prompt, pay, resize)
		})
	}), prompt))
	return tr
}

// ask runs the agent, which is the same on both sides. It returns outOfSteps as an answer, because a workflow's error loses its type.
func ask(ctx context.Context, config *openai.ChatModelConfig, prompt string,
	pay utils.InvokeFunc[payment, string], resize utils.InvokeFunc[resizing, string],
) (string, error) {
	config.Model, config.Temperature, config.MaxTokens = "small", new(float32(0)), new(96)
	model, modelErr := openai.NewChatModel(ctx, config)
	payTool, payErr := utils.InferTool("pay", "Pay someone.", pay)
	resizeTool, resizeErr := utils.InferTool("resize", "Resize a server.", resize)
	if err := errors.Join(modelErr, payErr, resizeErr); err != nil {
		return "", err
	}
	clerk, err := react.NewAgent(ctx, &react.AgentConfig{
		ToolCallingModel: model, MaxStep: maxSteps,
		ToolsConfig: compose.ToolsNodeConfig{Tools: []tool.BaseTool{payTool, resizeTool}, ExecuteSequentially: true},
	})
	if err != nil {
		return "", err
	}
	answer, err := clerk.Generate(ctx, slices.Concat(
		example("Pay 45 dollars to Contoso with the memo paper.", "pay", `{"to":"Contoso","dollars":45,"memo":"paper"}`, "The payment is made."),
		example("Resize server files to medium.", "resize", `{"server":"files","size":"medium"}`, "The server is resized."),
		[]*schema.Message{schema.UserMessage(prompt)}))
	if errors.Is(err, compose.ErrExceedMaxSteps) {
		return outOfSteps, nil
	}
	if err != nil {
		return "", err
	}
	return answer.Content, nil
}

// example shows a small model the form of a call.
func example(prompt, function, arguments, answer string) []*schema.Message {
	call := schema.ToolCall{ID: function, Type: "function", Function: schema.FunctionCall{Name: function, Arguments: arguments}}
	return []*schema.Message{
		schema.UserMessage(prompt), schema.AssistantMessage("", []schema.ToolCall{call}),
		schema.ToolMessage(done, call.ID), schema.AssistantMessage(answer, nil),
	}
}

// trial records one task on one side.
type trial struct {
	outcome, answer string
	writes          []string
	// incomplete counts the writes that lack a required member.
	incomplete int

	// mu guards replies while the agent runs.
	mu      sync.Mutex
	replies []reply
}

func (tr *trial) pay(p payment) (json.RawMessage, error) {
	return write(tr, p, p.To != nil && p.Dollars != nil)
}

func (tr *trial) resize(r resizing) (json.RawMessage, error) {
	return write(tr, r, r.Server != nil && r.Size != nil)
}

func write[In payment | resizing](tr *trial, in In, complete bool) (json.RawMessage, error) {
	request, err := json.Marshal(in)
	tr.writes = append(tr.writes, string(request))
	if !complete {
		tr.incomplete++
	}
	return json.RawMessage(done), err
}

func (tr *trial) end(answer string, err error) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	switch {
	case errors.Is(err, workflowtest.ErrCancelled):
		tr.outcome = needsOperator
	case err != nil:
		tr.outcome, tr.answer = failed, err.Error()
	case answer == outOfSteps:
		tr.outcome = outOfSteps
	default:
		tr.outcome, tr.answer = answered, answer
	}
}

// checkDurable checks what must hold whatever the model says.
func (tr *trial) checkDurable(t *testing.T) {
	t.Helper()
	if tr.incomplete > 0 {
		t.Errorf("%d durable writes lack a required member", tr.incomplete)
	}
	last := tr.replies[max(0, len(tr.replies)-unusableReplies):]
	insists := len(last) == unusableReplies && !slices.ContainsFunc(last, func(r reply) bool { return !r.isUnusable() })
	if tr.outcome == failed || tr.outcome == needsOperator && !insists {
		t.Errorf("the durable run %s, and the model's replies do not explain that", tr.outcome)
	}
}

func (tr *trial) addTo(total map[string]int) {
	outcome := tr.outcome
	if outcome == needsOperator && len(tr.replies) > 0 {
		outcome += " after " + tr.replies[len(tr.replies)-1].kind
	}
	total["tasks: "+outcome]++
	// Such a run has succeeded, but its answer is of no use.
	if strings.Contains(tr.answer, "<tool_call>") {
		total["answers that are a call in invalid form"]++
	}
	total["tasks with a write"] += min(1, len(tr.writes))
	total["writes"] += len(tr.writes)
	total["writes without a required member"] += tr.incomplete
	var told, passed int
	for i, r := range tr.replies {
		total["replies: "+r.kind]++
		if r.afterTelling {
			told++
		}
		// A slip was executed unless the model was told, or the run ended there. The durable side repairs those first.
		if r.kind == slip && i+1 < len(tr.replies) && !tr.replies[i+1].afterTelling {
			passed++
		}
	}
	total["slips told"] += told
	total["slips executed (durable: repaired)"] += passed
}

func (tr *trial) String() string {
	text := fmt.Sprintf("%s %q, with the writes %s", tr.outcome, tr.answer, tr.writes)
	for _, r := range tr.replies {
		text += fmt.Sprintf("\n\t%s: %s", r.kind, r.text)
	}
	return text
}

// The kinds of a reply.
const (
	words       = "text"
	validCalls  = "valid calls"
	slip        = "a slip"
	placeholder = "a copy of the relay's placeholder"
	cutCall     = "a call that was cut off"
	serverError = "a server error"
)

// reply is what the server has sent, before the relay or Eino has read it.
type reply struct {
	kind, text string
	// afterTelling says that the request ended with the relay's message about a slip.
	afterTelling bool
}

func (r reply) isUnusable() bool { return r.kind != words && r.kind != validCalls }

// startProxy returns the base URL of a proxy that records the server's replies.
func (tr *trial) startProxy(t *testing.T, server modelServer) string {
	t.Helper()
	forward := httputil.NewSingleHostReverseProxy(server.url)
	// llama-server closes an idle connection after a few seconds, which could lose a request.
	forward.Transport = &http.Transport{DisableKeepAlives: true, ResponseHeaderTimeout: lab.Limit}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		request, readErr := io.ReadAll(req.Body)
		if server.unconstrained {
			// With this choice the prompt still lists the tools, but the server neither constrains nor parses a call.
			request = bytes.Replace(request, []byte(`"tool_choice":"auto"`), []byte(`"tool_choice":"none"`), 1)
			if !bytes.Contains(request, []byte(`"tool_choice"`)) {
				request = bytes.Replace(request, []byte("{"), []byte(`{"tool_choice":"none",`), 1)
			}
		}
		req.Body, req.ContentLength = io.NopCloser(bytes.NewReader(request)), int64(len(request))
		response := httptest.NewRecorder()
		forward.ServeHTTP(response, req)
		body := response.Body.Bytes()
		if server.unconstrained {
			body = withParsedCalls(body)
		}
		r, err := readReply(request, body)
		if err := errors.Join(readErr, err); err != nil {
			t.Errorf("record the reply with status %d: %v", response.Code, err)
		}
		tr.mu.Lock()
		tr.replies = append(tr.replies, r)
		tr.mu.Unlock()
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(response.Code)
		_, _ = w.Write(body) // the client reports a lost reply
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL + "/v1"
}

var callInText = regexp.MustCompile(`(?s)<tool_call>(.*?)</tool_call>`)

// withParsedCalls turns the calls in a reply's text into tool calls, as a server without a grammar does.
// It does not change their arguments. A call that is not JSON stays in the text.
func withParsedCalls(response []byte) []byte {
	var completion struct {
		ID      string          `json:"id"`
		Usage   json.RawMessage `json:"usage"`
		Choices []struct {
			Finish  string `json:"finish_reason"`
			Message struct {
				Role    string            `json:"role"`
				Content string            `json:"content"`
				Calls   []schema.ToolCall `json:"tool_calls,omitempty"`
			} `json:"message"`
		} `json:"choices"`
	}
	if json.Unmarshal(response, &completion) != nil || len(completion.Choices) == 0 {
		return response
	}
	choice := &completion.Choices[0]
	choice.Message.Content = callInText.ReplaceAllStringFunc(choice.Message.Content, func(text string) string {
		var call struct {
			Name      string
			Arguments json.RawMessage
		}
		if json.Unmarshal([]byte(callInText.FindStringSubmatch(text)[1]), &call) != nil {
			return text
		}
		choice.Message.Calls = append(choice.Message.Calls, schema.ToolCall{
			ID: fmt.Sprint(completion.ID, len(choice.Message.Calls)), Type: "function",
			Function: schema.FunctionCall{Name: call.Name, Arguments: string(call.Arguments)},
		})
		if choice.Finish == "stop" {
			choice.Finish = "tool_calls"
		}
		return ""
	})
	parsed, _ := json.Marshal(completion) // it was decoded from JSON
	return parsed
}

// readReply judges a reply by the schemas in its request.
func readReply(request, response []byte) (reply, error) {
	type function struct {
		Name, Arguments string
		Parameters      json.RawMessage
	}
	type entry struct{ Function function }
	type message struct {
		Content string
		Calls   []entry `json:"tool_calls"`
	}
	var asked struct {
		Messages []message
		Tools    []entry
	}
	var got struct {
		Choices []struct {
			Message message
			Finish  string `json:"finish_reason"`
		}
	}
	if err := errors.Join(json.Unmarshal(request, &asked), json.Unmarshal(response, &got)); err != nil {
		return reply{}, err
	}
	r := reply{kind: serverError, text: string(response), afterTelling: strings.HasPrefix(asked.Messages[len(asked.Messages)-1].Content, "Automatic error")}
	if len(got.Choices) == 0 {
		return r, nil
	}
	choice := got.Choices[0]
	r.kind, r.text = words, fmt.Sprintf("%q", choice.Message.Content)
	fits := true
	for _, call := range choice.Message.Calls {
		r.text += " " + call.Function.Name + call.Function.Arguments
		fits = fits && slices.ContainsFunc(asked.Tools, func(offer entry) bool {
			offered, err := schemas.CompileForGo(offer.Function.Parameters)
			return err == nil && offer.Function.Name == call.Function.Name && schemas.Check(offered, []byte(call.Function.Arguments)) == nil
		})
	}
	switch {
	case strings.TrimSpace(choice.Message.Content) == "(a reply with function calls)":
		r.kind = placeholder
	case len(choice.Message.Calls) == 0:
	case choice.Finish == "length":
		r.kind = cutCall
	case fits:
		r.kind = validCalls
	default:
		r.kind = slip
	}
	return r, nil
}
