//go:build release && !race

package console_test

import (
	"errors"
	"testing"

	"github.com/go-rod/rod"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/store"
)

func answerRecovery(t *testing.T, b *rod.Browser) {
	s, src := setup(t), axe(t)
	first := s.Plan("mail", mail, `{"to":"ann@example.com","subject":"Your invoice"}`)[0]
	s.Plan("mail", mail, `{"to":"bob@example.com","subject":"Your parcel"}`)
	s.Plan("wire", wire, `{"iban":"DE02120300000000202051","amount":125000}`)
	by := store.Actor{Name: "ada", Reason: "restored from a backup"}
	closed := s.Operator.SetGate(t.Context(), "closed", by)
	_, err := s.Operator.AcknowledgeFailover(t.Context(), store.Acknowledgement{Seen: 1, Next: 2, Lost: true, NoDispatch: true, By: by})
	if err := errors.Join(closed, err, dbquery.RecoveryOn(s.Operator.Pool()).RecordAudit(t.Context(), nil)); err != nil {
		t.Fatal(err)
	}
	p := s.open(t, b, "ada", "/inbox")
	p.says("2 call(s) to mail")
	p.checkViews(src, "recovery-inbox")
	p.follow("#recovery a")
	p.checkViews(src, "recovery-question")
	p.find("#tick-all").MustClick()
	p.typeIn(`input[name^="result"]`, `"m-1"`)
	for _, answer := range []string{"happened", "repeated"} {
		if answer == "repeated" {
			p.visit("/inbox")
			p.follow("#recovery a")
			p.checkViews(src, "recovery-confirmation")
		}
		p.find("#answer-" + answer).MustClick()
		p.typeIn("#answer-reason", "in the log")
		p.follow("main button.main")
		p.says("decided, 0 skipped")
	}
	gate, err := s.Operator.Contract(t.Context())
	if result := s.Column(first, "result"); err != nil || gate.State != "open" || result != "m-1" {
		t.Errorf("the gate is %s, and the result %s: %v", gate.State, result, err)
	}
	p.quiet()
}
