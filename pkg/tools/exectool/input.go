package exectool

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

// The values of mode.
const (
	modeCall  = "call"
	modeQuery = "query"
	modeList  = "list"
)

// input is the JSON that a command receives on standard input.
type input struct {
	Mode        string          `json:"mode"`
	OperationID string          `json:"operation_id"`
	RunID       string          `json:"run_id"`
	Incarnation int64           `json:"incarnation"`
	Epoch       int64           `json:"epoch"`
	StepID      string          `json:"step_id"`
	Tool        string          `json:"tool"`
	Attempt     int             `json:"attempt"`
	FirstSentAt *time.Time      `json:"first_sent_at"`
	Digest      string          `json:"digest"`
	RemoteID    string          `json:"remote_id"`
	Request     json.RawMessage `json:"request"`
}

// encode returns the input as one line of JSON. The request is copied byte for byte, so that its
// digest can be verified and its numbers are unchanged.
func encode(mode string, req tools.Request) ([]byte, error) {
	in := input{
		Mode: mode, OperationID: string(req.OperationID), RunID: req.RunID.String(), StepID: string(req.StepID),
		Incarnation: int64(req.Fence.Incarnation), Epoch: int64(req.Fence.Epoch),
		Tool: req.Tool, Attempt: req.Attempt, Digest: req.Digest, RemoteID: req.RemoteID, Request: req.Body,
	}
	if !req.FirstSentAt.IsZero() {
		in.FirstSentAt = &req.FirstSentAt
	}
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false) // it would rewrite < and > inside the request
	if err := enc.Encode(in); err != nil {
		return nil, fmt.Errorf("encode the operation: %w", err)
	}
	return b.Bytes(), nil
}
