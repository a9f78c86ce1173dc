package tools_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/pkg/tools"
)

const day = 24 * time.Hour

// promises returns the capability declarations of the table in the docs.
func promises() []struct {
	name string
	caps tools.Capabilities
	want tools.Legality
} {
	with := func(i int, change func(*tools.Capabilities)) tools.Capabilities {
		c := column(i)
		if change != nil {
			change(&c)
		}
		return c
	}
	proof := func(c *tools.Capabilities) { c.AbsenceIsProof = true }
	readOnly := func(c *tools.Capabilities) { c.ReadOnly = true }
	const kept = day - day/10
	return []struct {
		name string
		caps tools.Capabilities
		want tools.Legality
	}{
		{"key, 24h retention", column(keyOnly), tools.Legality{Resend: kept, Deadline: kept}},
		{"key, unknown retention", with(keyOnly, func(c *tools.Capabilities) { c.RetentionMS = 0 }), tools.Legality{}},
		{"key, query", column(keyQuery), tools.Legality{Resend: kept, Deadline: tools.Always}},
		{"key, query, absence is proof", with(keyQuery, proof), tools.Legality{Resend: kept, AutoFail: true, Deadline: tools.Always}},
		{"deterministic id", column(nameID), tools.Legality{Resend: tools.Always, Deadline: tools.Always}},
		{"deterministic id, absence is proof", with(nameID, proof), tools.Legality{Resend: tools.Always, AutoFail: true, Deadline: tools.Always}},
		{"operation query", column(byQuery), tools.Legality{Deadline: tools.Always}},
		{"operation query, absence is proof", with(byQuery, proof), tools.Legality{AutoFail: true, Deadline: tools.Always}},
		{"none", column(nothing), tools.Legality{}},
		{"none, repeatable", with(nothing, func(c *tools.Capabilities) { c.Repeatable = true }), tools.Legality{Resend: tools.Always, Deadline: tools.Always}},
		{"none, read-only", with(nothing, readOnly), tools.Legality{Resend: tools.Always, Deadline: tools.Always}},
	}
}

func TestLegalFollowsFromCapabilities(t *testing.T) {
	t.Parallel()
	for _, p := range promises() {
		if got := tools.Legal(p.caps); got != p.want {
			t.Errorf("%s: %+v, want %+v", p.name, got, p.want)
		}
	}
}

// For a request that may have been executed, Converge must stay within Legal.
func TestConvergeStaysWithinLegality(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		c := rapid.SampledFrom(promises()).Draw(t, "promise").caps
		legal := tools.Legal(c)
		left := time.Duration(0)
		if c.RetentionMS > 0 {
			left = rapid.SampledFrom([]time.Duration{0, time.Hour}).Draw(t, "retention left")
		}
		f := tools.Facts{
			Basis: rapid.SampledFrom([]tools.Kind{"", tools.Unknown, tools.InProgress}).Draw(t, "basis"), CoversAll: true,
			RunLive: true, RetentionLeft: left,
		}
		if c.Query {
			f.Asked = rapid.SampledFrom([]tools.Kind{"", tools.Absent, tools.Unknown}).Draw(t, "asked")
		}
		switch got := tools.Converge(c, f); got.Do {
		case resend:
			if legal.Resend == 0 || legal.Resend != tools.Always && left <= 0 {
				t.Fatalf("sends again: %s", got.Reason)
			}
		case fail:
			if !legal.AutoFail {
				t.Fatalf("concludes failure: %s", got.Reason)
			}
		case person:
			if legal.Deadline == tools.Always || legal.Deadline > 0 && left > 0 {
				t.Fatalf("leaves it to a person: %s", got.Reason)
			}
		}
	})
}

func TestDocsLegalityTableMatchesLegal(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	b.WriteString("| Capabilities | Resend | Fails without a rejection | Automatic recovery |\n|---|---|---|---|\n")
	for _, p := range promises() {
		l := tools.Legal(p.caps)
		fail := "never"
		if l.AutoFail {
			fail = "when nothing is found"
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", p.name, window(l.Resend, "never", "always"), fail, window(l.Deadline, "none: manual review", "until resolved"))
	}
	doctest.Generated(t, "../../docs/reference/tools/reconciliation.md", "legality", b.String(), *update)
}

func window(d time.Duration, none, always string) string {
	switch d {
	case 0:
		return none
	case tools.Always:
		return always
	}
	return "for " + d.String() + " after the first send"
}
