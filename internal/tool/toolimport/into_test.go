package toolimport_test

import (
	"cmp"
	"os"
	"testing"

	"github.com/leasehold/leasehold/internal/tool/toolimport"
)

func TestAddToKeepsTheFilesLayout(t *testing.T) {
	t.Parallel()
	const section = "tools:\n  - name: b\n"
	// A file without a result is refused.
	for before, want := range map[string]string{
		"":                                  section,
		"x: 1":                              "x: 1\n" + section,
		"tools:\n":                          section,
		"tools: []\nx: 1\n":                 section + "x: 1\n",
		"tools:\n- name: a\n\n# x\nx: 1\n":  "tools:\n- name: a\n- name: b\n\n# x\nx: 1\n",
		"\ufefftools:\r\n    - name: a\r\n": "\ufefftools:\r\n    - name: a\r\n    - name: b\r\n",
		"tools: [{name: a}]\n":              "",
		`{"x": 1}`:                          "",
		section:                             "",
	} {
		file := write(t, before)
		err := toolimport.AddTo(file, []byte(section))
		if got := string(must(os.ReadFile(file))); got != cmp.Or(want, before) || (err != nil) != (want == "") {
			t.Errorf("%q became %q: %v", before, got, err)
		}
	}
}
