package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// callRequest has 200 bytes, and so has the tool's response to it.
var callRequest = `{"bytes":189,"text":"` + strings.Repeat("x", 177) + `"}`

// remote is a fleet's HTTP tool and model.
type remote struct {
	*httptest.Server

	// replies counts the model's requests.
	replies atomic.Int64
	// lastRequest is the size of the latest one.
	lastRequest atomic.Int64
	// calls counts the tool's requests. It answers none while frozen is locked.
	calls  atomic.Int64
	frozen sync.RWMutex
}

// script is an agent's prompt. In each of its first Turns, the model makes Calls calls. Each reply takes Delay.
type script struct {
	Turns, Calls    int
	Tool, Arguments string
	Delay           time.Duration
}

// prompt returns the script as a JSON string.
func (s script) prompt() string {
	return strconv.Quote(fmt.Sprintf(`{"Turns":%d,"Calls":%d,"Tool":%q,"Arguments":%q,"Delay":%d}`, s.Turns, s.Calls, s.Tool, s.Arguments, s.Delay))
}

func startRemote() *remote {
	r, mux := &remote{}, http.NewServeMux()
	mux.HandleFunc("/tool", r.answerAsTool)
	mux.HandleFunc("/tool/", r.answerAsTool)
	mux.HandleFunc("/model/", r.answerAsModel)
	r.Server = httptest.NewServer(mux)
	return r
}

func (m *remote) answerAsTool(w http.ResponseWriter, r *http.Request) {
	var req struct {
		Delay time.Duration
		Bytes int
	}
	if err := json.NewDecoder(r.Body).Decode(&req); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	m.frozen.RLock()
	m.calls.Add(1)
	m.frozen.RUnlock()
	time.Sleep(req.Delay)
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"text":"%s"}`, strings.Repeat("x", req.Bytes))
}

// answerAsModel streams a chat completion. A request without streaming gets a fixed text.
func (m *remote) answerAsModel(w http.ResponseWriter, r *http.Request) {
	var (
		req struct {
			Messages []struct{ Role, Content string }
			Stream   bool
		}
		s    script
		turn int
	)
	err := json.NewDecoder(r.Body).Decode(&req)
	for _, message := range req.Messages {
		switch message.Role {
		case "user":
			err = firstOf(err, json.Unmarshal([]byte(message.Content), &s))
		case "assistant":
			turn++
		}
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	m.lastRequest.Store(r.ContentLength)
	m.replies.Add(1)
	if !req.Stream {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"id":"1","object":"chat.completion","created":1,"model":"scripted",
			"choices":[{"index":0,"finish_reason":"stop","message":{"role":"assistant","content":"It is on its way."}}]}`)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	send := func(delta, finish string) {
		fmt.Fprintf(w, "data: {\"choices\":[{\"index\":0,\"delta\":%s,\"finish_reason\":%s}]}\n\n", delta, finish)
		_ = http.NewResponseController(w).Flush() // the worker has gone
	}
	const words = 4
	for i := 0; i < words && wait(r.Context(), s.Delay/words) == nil; i++ {
		send(`{"content":"word "}`, "null")
	}
	for i := 0; i < s.Calls && turn < s.Turns; i++ {
		// An agent does not make the same call twice.
		id := fmt.Sprintf("c%d_%d", turn, i)
		send(fmt.Sprintf(`{"tool_calls":[{"index":%d,"id":%q,"type":"function","function":{"name":%q,"arguments":%q}}]}`,
			i, id, s.Tool, strings.Replace(s.Arguments, "ID", id, 1)), "null")
	}
	send("{}", `"stop"`)
	fmt.Fprint(w, "data: [DONE]\n\n")
}
