package control

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/card"
)

// Tool describes a configured tool.
type Tool struct {
	Name         string             `json:"name"`
	Kind         string             `json:"kind"`
	Slots        int                `json:"slots"`
	Capabilities tools.Capabilities `json:"capabilities"`
	// Recovery summarizes how unknown operations are resolved.
	Recovery string     `json:"in_doubt"`
	Card     card.Card  `json:"-"`
	Rules    rules.Tool `json:"-"`

	// The remaining fields are for the MCP endpoint.
	Encrypts    bool            `json:"-"`
	Exposed     bool            `json:"-"`
	Repeat      string          `json:"-"`
	Description string          `json:"-"`
	InputSchema json.RawMessage `json:"-"`
	// SelfDescribing reports that the tool's server can be asked for Description and InputSchema.
	SelfDescribing bool `json:"-"`
}

// NewTool describes a tool's entry, except for Recovery and SelfDescribing.
func NewTool(t config.Tool, c tools.Capabilities) Tool {
	tool := Tool{
		Name: t.Name, Kind: t.Kind, Slots: t.Slots, Capabilities: c, Card: t.Card, Rules: t.Rules(c),
		Exposed: t.Expose, Repeat: t.Repeat, Description: t.Description, InputSchema: t.InputSchema.JSON(),
	}
	if t.Data != nil {
		_, tool.Encrypts = t.Data.Encrypts()
	}
	return tool
}

// DescribeRecovery returns Tool.Recovery for display. It replaces "person", the value in JSON and TSV,
// with "manual review".
func DescribeRecovery(recovery string) string {
	return strings.ReplaceAll(recovery, string(tools.ActionPerson), "manual review")
}

// ToolStatus is a configured or paused tool.
type ToolStatus struct {
	Tool

	Configured bool
	// Pause is nil unless the tool is paused.
	Pause *store.ToolPause
}

// Tools returns the configured tools.
func (s *Service) Tools() []Tool { return s.options.Tools }

// ListTools returns the configured tools, followed by other tools that are paused.
func (s *Service) ListTools(ctx context.Context) ([]ToolStatus, error) {
	var list []ToolStatus
	for _, t := range s.Tools() {
		list = append(list, ToolStatus{Tool: t, Configured: true})
	}
	pauses, err := s.ToolPauses(ctx)
	for _, p := range pauses {
		if i := slices.IndexFunc(list, func(t ToolStatus) bool { return t.Name == p.Tool }); i >= 0 {
			list[i].Pause = &p
		} else {
			list = append(list, ToolStatus{Tool: Tool{Name: p.Tool}, Pause: &p})
		}
	}
	return list, err
}

// HoldTool stops new sends to a tool until the returned time.
func (s *Service) HoldTool(ctx context.Context, h store.ToolHold) (time.Time, error) {
	if err := cmp.Or(CheckReason(h.Actor), checkDuration("for", h.For, 30)); err != nil {
		return time.Time{}, err
	}
	until, err := s.store.HoldTool(ctx, h)
	return until, s.logInput(ctx, err, "pause", h.Actor, slog.String("tool", h.Tool), slog.Time("until", until))
}

// ReleaseTool ends the pause of a tool.
func (s *Service) ReleaseTool(ctx context.Context, tool string, by store.Actor) error {
	if err := CheckReason(by); err != nil {
		return err
	}
	return s.logInput(ctx, s.store.ReleaseTool(ctx, tool, by), "resume", by, slog.String("tool", tool))
}

// Bottlenecks returns the limits that hold back calls now.
func (s *Service) Bottlenecks(ctx context.Context) ([]dbquery.Bottleneck, error) {
	return dbquery.Bottlenecks(ctx, s.store.Pool())
}
