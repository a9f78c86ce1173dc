package mcptool_test

import (
	"os"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
)

// Without a response, the server would wait until the deadline and the call would be unknown.
func TestServerRequestIsRefusedImmediately(t *testing.T) {
	t.Parallel()
	section, calls := stdio(t, "questions", "")
	a := tool(t, mcptool.Factory(), section)
	expect(t, a.Call(within(t), request()), tools.Succeeded)
	raw, err := os.ReadFile(calls + ".replies")
	if err != nil {
		t.Fatal(err)
	}
	replies := strings.Split(strings.TrimSpace(string(raw)), "\n")
	if len(replies) != 4 {
		t.Fatalf("the server got %q", replies)
	}
	for _, i := range []int{0, 1, 3} {
		if !strings.Contains(replies[i], `"error"`) {
			t.Errorf("question %d was answered with %s", i, replies[i])
		}
	}
	if !strings.Contains(replies[2], `"error"`) && !strings.Contains(replies[2], `"roots":[]`) {
		t.Errorf("the server was told of roots: %s", replies[2])
	}
}
