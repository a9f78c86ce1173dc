package apphost_test

import (
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
)

func TestUndoCopiesNoProtectedValueWithoutARule(t *testing.T) {
	for name, tc := range map[string]struct{ tool, copies, exposed string }{
		"argument":       {"refund", "password", "/password"},
		"result":         {"refund", "result", "/result/token"},
		"other argument": {"refund", "pass", ""},
		"same rule":      {"login", "password", ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := setup(t, func(set *settings) {
				*set.worker.Tools["login"].Hidden = tools.Hidden{Request: []string{"/password"}, Result: []string{"/token"}}
			})
			s.execution().play(`> {"op":"call","ref":1,"id":"a","name":"login","value":{},"undo":{"tool":"` + tc.tool + `","request":{},"copies":["` + tc.copies + `"]}}`)
			if tc.exposed == "" {
				s.claim("login")
				s.wantCalls("a")
				return
			}
			s.awaitBlocked("entry of refund .* field " + tc.exposed)
			s.wantCalls()
		})
	}
}
