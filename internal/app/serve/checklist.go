package serve

import (
	"context"
	"strings"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/pkg/store"
)

// Checklist returns a warning for `leasehold doctor` that lists the unmet items of the checklist in
// docs/operations/production.md. cfg is the user's configuration, before [Secret.CompleteConsole] has added to it.
func (d *Database) Checklist(ctx context.Context, cfg *config.Config, environment Environment) ([]store.Finding, error) {
	facts, err := d.facts(ctx)
	if err != nil {
		return nil, err
	}
	open := d.Exposures()
	add := func(isOpen bool, subject, detail string) {
		if isOpen {
			open = append(open, store.FindingRow{Subject: subject, Detail: detail})
		}
	}
	c := cfg.Console
	add(facts.PublicMayConnect, "PUBLIC", "every login of the server may connect, also one that is given a Leasehold role by hand. Fix: "+d.revokePublic())
	add(len(facts.Logins) > 0, "logins", "another secret still opens the database, as "+strings.Join(facts.Logins, ", ")+". Fix: leasehold serve drop-logins")
	for _, pair := range environment.Tools() {
		name, value, _ := strings.Cut(pair, "=")
		add(d.hasOwnersLogin(name, value), name, "gives your code the login of the database's owner, which can change any record. Use another login there")
	}
	add(!strings.HasPrefix(c.PublicURL, "https://"), "console.public_url", "is not an https URL. Put TLS in front of the console, and set its address")
	add(c.Users.IsZero() && c.UsersFile == "" && c.OIDC.Issuer == "", "console.users", "is empty, so the audit log names every operator admin")
	add(c.Tokens.IsZero() && c.TokensFile == "", "console.tokens", "is empty, so a new secret locks your applications out")
	add(len(cfg.Notify) == 0, "notify", "is empty, so no message tells an operator of a call that needs a decision")
	add(len(cfg.Retention.Rules) == 0, "retention.rules", "is empty, so every task is kept forever")
	if open == nil {
		return nil, nil
	}
	return []store.Finding{{Total: int64(len(open)), Rows: open, DoctorCheck: store.DoctorCheck{
		Code: "production-checklist", Group: store.DoctorPrivileges, Severity: store.SeverityWarning,
		Title: "the production checklist has open items", Meaning: "Work goes on.", Action: "See docs/operations/production.md.",
	}}}, nil
}
