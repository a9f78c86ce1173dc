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

	// EverEncrypted lists the request fields that a rule encrypts now, or has encrypted in the past.
	EverEncrypted []string `json:"ever_encrypted"`
}

// AdoptAsSender lets the process claim calls that need data rules which it has not configured but can apply (see
// [Adoptable]). The caller must then apply the rules from AdoptedFor to each call. decrypts is passed to Adoptable as
// hasKeys. Call AdoptAsSender before the dispatcher or reconciler starts.
func (p *Process) AdoptAsSender(decrypts bool) {
	p.adopts = true
	p.decrypts = decrypts
}

// AdoptedFor returns the data rules that a sender must apply to a stored request besides its configured ones. These are
// the rules from [Adoptable], and an encrypt rule for each field that is stored encrypted, even if that rule is no
// longer in force. AdoptedFor uses the rules that [Process.Senders] last read, which include all that applied when the
// call was claimed.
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
		// Ignore a failed read, and use the rules that were read last. That is safe: if a tool has a newer data rule, the database does
		// not let this process claim the tool's calls.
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
