package workflow

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
)

func TestRecordedRequestGivesTheEarlierForm(t *testing.T) {
	t.Parallel()
	unset := func(n int) string {
		var members []string
		for i := range n {
			members = append(members, fmt.Sprintf(`"f%02d":null`, i))
		}
		return "{" + strings.Join(members, ",") + "}"
	}
	renamed := []hosting.FieldHistory{{Path: "/lines", Aliases: []string{"items"}}}
	for name, c := range map[string]struct {
		now, before, stored string
		want                bool
	}{
		"five fields beside eleven":  {unset(16), unset(11), unset(11), true},
		"in a renamed list":          {`{"lines":[` + unset(60) + `]}`, `{"items":[` + unset(30) + `]}`, `{"items": [` + unset(30) + `]}`, true},
		"beside a hidden part":       {`{"a":` + unset(60) + `,"b":{"c":1,"d":0}}`, `{"a":` + unset(30) + `,"b":{"c":1}}`, `{"a":` + unset(30) + `,"b":"hidden"}`, true},
		"unreadable":                 {unset(3), unset(2), "", true},
		"a new field with a value":   {`{"a":0,"b":1}`, `{"a":0}`, `{"a":0}`, false},
		"a value that has been lost": {`{"a":0,"b":0}`, `{"a":1}`, `{"a":1}`, false},
	} {
		got := matchesEarlierForm([]byte(c.now), []byte(c.stored), renamed, func(body json.RawMessage, _ string) bool { return sameJSON(body, []byte(c.before)) })
		if got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
