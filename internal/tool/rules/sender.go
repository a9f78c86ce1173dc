package rules

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// senderRules is what a sender needs to know about a tool.
type senderRules struct {
	Tool

	// EverEncrypted also has the request fields whose rules have lapsed.
	EverEncrypted []string `json:"ever_encrypted"`
}

// AdoptAsSender makes the process claim the calls whose data rules it can adopt. The caller must apply
// AdoptedFor to each call. Call it before the role starts.
func (p *Process) AdoptAsSender(decrypts bool) {
	p.adopts = true
	p.decrypts = decrypts
}

// AdoptedFor returns the data rules that a sender applies to a stored request besides its own: those
// that it has adopted, and lapsed ones under which the request was encrypted. They are at least as new as the claim.
func (p *Process) AdoptedFor(tool string, request json.RawMessage) []Field {
	stored, _ := protocol.LookupTool(p.db.forSenders.last(), tool)
	adopted := Adoptable(stored.Tool, p.Own(tool), p.decrypts)
	if !protocol.HoldsSealed(request) {
		return adopted
	}
	sealed := slices.DeleteFunc(slices.Clone(stored.EverEncrypted), func(field string) bool {
		value, _ := protocol.Lookup(request, field)
		_, ok := protocol.ParseSealed(value)
		return !ok
	})
	for _, field := range stored.EverEncrypted {
		// If a rule for /card has replaced one for /card/number, the encrypted card may hold an encrypted number.
		// Decrypt both.
		if slices.ContainsFunc(sealed, func(outer string) bool { return strings.HasPrefix(field+"/", outer+"/") }) {
			adopted = append(adopted, Field{Part: "request", Field: field, Action: actionEncrypt})
		}
	}
	return adopted
}

// satisfied returns the data rules in force that the sender has or adopts.
func (p *Process) satisfied(tool string) []Field {
	stored, _ := protocol.LookupTool(p.db.forSenders.last(), tool)
	applied := p.Own(tool).With(p.AdoptedFor(tool, nil)...)
	return slices.DeleteFunc(slices.Clone(stored.Protected), func(f Field) bool { return !applied.satisfies(f) })
}

// Senders describes how the process calls the tools, as a JSON object. It is nil if the process reports no sender.
func (p *Process) Senders(ctx context.Context, tools []string) *string {
	if p.report.Senders == nil {
		return nil
	}
	if p.adopts {
		// If this read fails, the process describes itself by the rules that it read last. That is safe: the database
		// gives it no call of a tool that has a newer data rule.
		_, _ = p.db.forSenders.get(func() (map[string]senderRules, error) {
			ctx, stop := context.WithTimeout(ctx, reportTimeout)
			defer stop()
			return dbquery.SenderRules[map[string]senderRules](ctx, p.db.pool)
		})
	}
	members := make([]string, 0, len(tools))
	for _, tool := range tools {
		if sender, ok := protocol.LookupTool(p.report.Senders, tool); ok {
			sender.Protects = append(slices.Clip(sender.Protects), p.satisfied(tool)...)
			members = append(members, strconv.Quote(tool)+":"+string(encode(sender)))
		}
	}
	return new("{" + strings.Join(members, ",") + "}")
}
