package control

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/tool/httppreview"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// Preview shows what a tool would send for a request.
type Preview struct {
	// HTTP is the masked call. It is empty for another kind of tool, and if the call cannot be built.
	HTTP string `json:"http"`
	// Unsent has the JSON Pointers of the fields that the call leaves out.
	Unsent   []string `json:"unsent"`
	Problems []string `json:"problems"`
}

// Warnings returns what an approver must know, or nothing.
func (p Preview) Warnings() []string {
	if len(p.Unsent) == 0 {
		return p.Problems
	}
	return append([]string{"will not be sent: " + cmp.Or(strings.Join(p.Unsent, ", "), "the request")}, p.Problems...)
}

// PreviewCall builds the call of a masked operation as a dispatcher with this entry would.
func PreviewCall(t config.Tool, op store.OperationView) Preview {
	p := Preview{Unsent: []string{}, Problems: []string{}}
	settings, _ := config.Settings(t, []tools.Factory{httptool.Factory()}) // another kind is an error
	cfg, ok := settings.(*httptool.Config)
	if !ok {
		return p
	}
	q := httppreview.Query[httptool.Config]{Settings: cfg}
	body, err := protocol.Canonical(op.Request)
	if err == nil {
		body, err = protocol.PlainIntegers(body)
	}
	if err == nil {
		q.Request = tools.Request{
			OperationID: op.OperationID, RunID: op.RunID, StepID: op.StepID, Tool: op.Tool, Body: body, Digest: op.Digest,
		}
		_, err = httptool.Factory().Describe(&q)
	}
	p.Unsent = append(p.Unsent, q.Unsent...)
	if err != nil {
		p.Problems = append(p.Problems, err.Error())
		return p
	}
	p.HTTP = formatCall(q.Call)
	return p
}

// CheckSchema adds a problem if the request does not fit the entry's input_schema.
func (p *Preview) CheckSchema(t config.Tool, request []byte) {
	if err := t.CheckDraft(request); err != nil {
		p.Problems = append(p.Problems, err.Error())
	}
}

func formatCall(call sendonce.Request) string {
	body := config.MaskCall(call.URL, call.Header, call.Body)
	var b strings.Builder
	fmt.Fprintln(&b, call.Method, call.URL)
	for _, name := range slices.Sorted(maps.Keys(call.Header)) {
		fmt.Fprintf(&b, "%s: %s\n", name, strings.Join(call.Header[name], ", "))
	}
	return strings.TrimSpace(strings.ReplaceAll(b.String()+"\n"+body, "%2A%2A%2A", "***"))
}

// entryOf returns the configuration of a tool, or the zero value.
func (s *Service) entryOf(tool string) (t config.Tool) {
	if cfg, err := s.options.Config(); err == nil {
		t, _ = cfg.Tool(tool)
	}
	return t
}

// CallWarnings is the part of PreviewOperation that is cheap enough for each row of a list.
func (s *Service) CallWarnings(op store.OperationView) []string {
	return PreviewCall(s.entryOf(op.Tool), op).Warnings()
}

// PreviewOperation previews a masked operation that has not been sent. The result is empty for any other.
func (s *Service) PreviewOperation(ctx context.Context, op store.OperationView) (Preview, error) {
	t := s.entryOf(op.Tool)
	if op.Status != protocol.OperationPrepared || t.Name == "" {
		return Preview{}, nil
	}
	p := PreviewCall(t, op)
	p.CheckSchema(t, op.Request)
	differs, err := s.rules.MappingDiffers(ctx, op.Tool, t.Mapping([]tools.Factory{httptool.Factory()}))
	if differs {
		p.Problems = append(p.Problems, "a dispatcher has other settings for this tool, and may send something else")
	}
	return p, err
}
