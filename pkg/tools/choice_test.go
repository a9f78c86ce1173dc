package tools_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

// words abbreviates choices. Each decision is marked with ! if it is not allowed, + if the operator
// must accept a duplicate, and ~ if it takes effect later.
func words(list []tools.Choice) string {
	var out []string
	for _, c := range list {
		w := string(c.Decision)
		if !c.Allowed {
			w = "!" + w
		}
		if c.AcceptDuplicate {
			w += "+"
		}
		if c.NotBefore > 0 {
			w += "~"
		}
		out = append(out, w)
	}
	return strings.Join(out, " ")
}

func TestChoicesListAllowedDecisionsAndExplainOthers(t *testing.T) {
	t.Parallel()
	key, none, query := column(keyOnly), column(nothing), column(byQuery)
	unknown := func(change func(*tools.Desk)) tools.Desk {
		d := tools.Desk{Status: "unknown", Facts: tools.Facts{RetentionLeft: time.Hour}}
		if change != nil {
			change(&d)
		}
		return d
	}
	for _, tc := range []struct {
		name string
		caps tools.Capabilities
		desk tools.Desk
		want string
	}{
		{"no promise", none, unknown(nil), "happened did_not_happen !query resend+ settle"},
		{"a key", key, unknown(nil), "happened did_not_happen !query resend settle"},
		{"a key that may be forgotten", key, unknown(func(d *tools.Desk) { d.RetentionLeft = 0 }), "happened did_not_happen !query resend+ settle"},
		{"a name", column(nameID), unknown(nil), "happened did_not_happen query resend settle"},
		{"a name that may be forgotten", column(nameID), unknown(func(d *tools.Desk) { d.MayForgetID = true }), "happened did_not_happen query resend+ settle"},
		{"a query", query, unknown(nil), "happened did_not_happen query resend+ settle"},
		{"not sent", none, unknown(func(d *tools.Desk) { d.Basis, d.CoversAll = tools.NotSent, true }), "happened did_not_happen !query resend settle"},
		{"second attempt not sent", none, unknown(func(d *tools.Desk) { d.Basis = tools.NotSent }), "happened did_not_happen !query resend+ settle"},
		{"a sender may be alive", key, unknown(func(d *tools.Desk) { d.ResendAfter = time.Minute }), "happened !did_not_happen~ !query resend~ settle"},
		{"a paused tool", key, unknown(func(d *tools.Desk) { d.Paused = time.Minute }), "happened did_not_happen !query resend~ settle"},
		{"in a reconciler's hands", query, unknown(func(d *tools.Desk) { d.InHand = time.Second }), "happened did_not_happen !query~ !resend~ settle"},
		{"another's key", key, unknown(func(d *tools.Desk) { d.Basis = tools.KeyConflict }), "happened did_not_happen !query !resend settle"},
		{"seen to exist", key, unknown(func(d *tools.Desk) { d.SeenSucceeded = true }), "happened did_not_happen !query !resend settle"},
		{"authorised", key, unknown(func(d *tools.Desk) { d.Authorized = true }), "happened did_not_happen !query !resend settle"},
		{"settled", key, unknown(func(d *tools.Desk) { d.Settled = true }), "happened did_not_happen !query !resend !settle"},
		{"before it is sent", key, tools.Desk{Status: "prepared"}, "!approve !deny amend"},
		{"waiting for approval", key, tools.Desk{Status: "prepared", NeedsApproval: true}, "approve deny amend"},
		{"on its way", key, tools.Desk{Status: "dispatching"}, "!amend"},
		{"over", key, tools.Desk{Status: "succeeded"}, ""},
		{"over and contradicted", key, tools.Desk{Status: "failed_final", Contradicted: true}, "acknowledge"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			list := tools.Choices(tc.caps, tc.desk)
			if got := words(list); got != tc.want {
				t.Errorf("%s\nwant %s", got, tc.want)
			}
			for _, c := range list {
				if c.Why == "" && (!c.Allowed || c.AcceptDuplicate || c.NotBefore > 0) {
					t.Errorf("%s: nobody is told why: %s", c.Decision, fmt.Sprintf("%+v", c))
				}
			}
		})
	}
}
