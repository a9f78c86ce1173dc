package toolstest_test

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"
)

func TestGoldenRecordsFinalStateOrReasonForSkip(t *testing.T) {
	t.Parallel()
	m := toolstest.Run(t, suite(tools.Capabilities{Class: tools.ClassNone}, toolstest.Dialect{Recognises: toolstest.NotAtAll}, nil))
	file := filepath.Join(t.TempDir(), "made", "none.txt")
	toolstest.Golden(t, m, file, "a tool", true)
	toolstest.Golden(t, m, file, "a tool", false)
	r, err := toolstest.ReadRecord(file)
	if err != nil {
		t.Fatal(err)
	}
	if r.Title != "a tool" || len(r.Ends) != len(m) {
		t.Fatalf("read %+v", r)
	}
	for i, e := range r.Ends {
		want := toolstest.End{Scenario: m[i].Scenario, Title: m[i].Title, End: string(m[i].Final)}
		if !m[i].Applies {
			want.End, want.Why = toolstest.NotApplicable, m[i].Why
			if want.Why == "" {
				t.Errorf("%s is left out without a reason", e.Scenario)
			}
		}
		if !reflect.DeepEqual(e, want) {
			t.Errorf("read %+v, want %+v", e, want)
		}
	}
}

func TestUnsupportedFaultShowsReason(t *testing.T) {
	t.Parallel()
	s := suite(key(), toolstest.Dialect{}, nil)
	start := s.Start
	s.Start = func(t testing.TB) (toolstest.Remote, tools.Tool) {
		r, tool := start(t)
		return upright{r.(*toolstest.HTTP)}, tool
	}
	for _, row := range toolstest.Run(t, s) {
		if row.Scenario == string(toolstest.Redirect) {
			if row.Applies || row.Why != "it never points elsewhere" {
				t.Errorf("row %+v", row)
			}
			return
		}
	}
	t.Error("no row")
}

// upright is a remote that does not support the redirect fault.
type upright struct{ *toolstest.HTTP }

func (u upright) Arm(o toolstest.Order) bool {
	return o.Fault != toolstest.Redirect && u.HTTP.Arm(o)
}

func (upright) Excuse(toolstest.Fault) string { return "it never points elsewhere" }

// recorder is a testing.TB that records failures.
type recorder struct {
	testing.TB

	said []string
}

func (r *recorder) Helper() {}

func (r *recorder) Errorf(format string, _ ...any) { r.said = append(r.said, format) }

func TestGoldenFailsOnChangedMatrix(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "a.txt")
	m := toolstest.Matrix{{Scenario: "a", Title: "an a", Applies: true, Final: toolstest.Succeeded}}
	toolstest.Golden(t, m, file, "a tool", true)
	for name, change := range map[string]func(*toolstest.Row){
		"another end":     func(r *toolstest.Row) { r.Final = toolstest.Person },
		"left out":        func(r *toolstest.Row) { r.Applies, r.Why = false, "why not" },
		"not conforming":  func(r *toolstest.Row) { r.Violations = []string{"no"} },
		"another's title": func(r *toolstest.Row) { r.Title = "b" },
	} {
		other := toolstest.Matrix{m[0]}
		change(&other[0])
		told := &recorder{TB: t}
		toolstest.Golden(told, other, file, "a tool", false)
		if len(told.said) != 1 || !strings.Contains(told.said[0], "%s is not") {
			t.Errorf("%s: told %q", name, told.said)
		}
	}
}
