package exectool_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/exectool"
)

// list returns the effects that a shell script lists.
func list(t *testing.T, text string) ([]tools.Effect, error) {
	t.Helper()
	made := script(t, "exit 1", func(c *exectool.Config) { c.List = []string{"/bin/sh", "-c", text} })
	ctx, stop := context.WithTimeout(t.Context(), limit)
	defer stop()
	var got []tools.Effect
	err := made.(tools.Lister).List(ctx, "test.tool", time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), func(e tools.Effect) error {
		got = append(got, e)
		return nil
	})
	return got, err
}

func TestListRunsCommandAndSkipsForeignEntries(t *testing.T) {
	t.Parallel()
	const id = "acme/0197f5d2-7d8e-4a43-9d2b-1f2c3d4e5f60/charge/1"
	got, err := list(t, `
		read -r asked
		case $asked in '{"mode":"list","tool":"test.tool","since":"2026-01-02T03:04:05Z","until":"'*) ;; *) echo "asked $asked" >&2; exit 1 ;; esac
		echo '[{"operation_id":"`+id+`","remote_id":17,"result":{"n":1},"intent":"a","at":"2026-01-02T03:04:06Z"},{"operation_id":"by hand"},{}]'`)
	want := tools.Effect{OperationID: id, RemoteID: "17", At: time.Date(2026, 1, 2, 3, 4, 6, 0, time.UTC), Result: `{"n":1}`, Intent: `"a"`}
	if err != nil || len(got) != 1 || got[0] != want {
		t.Errorf("%+v, %v", got, err)
	}
	if got, err := list(t, "echo '[]'"); err != nil || len(got) != 0 {
		t.Errorf("nothing: %+v, %v", got, err)
	}
}

// An effect that is missing from a list would look as if it had not happened.
func TestListRejectsIncompleteOutput(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ name, text, says string }{
		{"it failed", "echo '[]'; echo no connection >&2; exit 3", "exit status 3: no connection"},
		{"it does not know", "echo '[]'; exit 198", "exit status 198"},
		{"it broke off", `echo '[{"operation_id":"a'`, "not one JSON document"},
		{"it said nothing", "true", "not one JSON document"},
		{"it is no list", "echo '{}'", "not an array"},
		{"it names no operation", `echo '[{"id":"a"}]'`, "none of 1 entries"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			if _, err := list(t, tc.text); err == nil || !strings.Contains(err.Error(), tc.says) {
				t.Errorf("error %v, want %q", err, tc.says)
			}
		})
	}
}

func TestAdapterWithoutListIsNotLister(t *testing.T) {
	t.Parallel()
	if _, can := script(t, "exit 1", nil).(tools.Lister); can {
		t.Error("a tool that cannot list says that it can")
	}
}
