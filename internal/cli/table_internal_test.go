package cli

import "testing"

func TestTableShortensItsWidestColumnsButNeverTheFirst(t *testing.T) {
	t.Parallel()
	rows := [][]string{{"ID", "NOTE", "N"}, {"order-4711", "日本語のテキスト", "12"}}
	for width, want := range map[int]string{
		80: "ID          NOTE              N\norder-4711  日本語のテキスト  12\n",
		24: "ID          NOTE      N\norder-4711  日本...   12\n",
		5:  "ID            \norder-4711    \n",
	} {
		if got := formatTable(rows, width); got != want {
			t.Errorf("width %d: got %q, want %q", width, got, want)
		}
	}
	if got, want := truncate(6, "\x1b[31mcancelled\x1b[0m"), "\x1b[31mcan...\x1b[0m"; got != want {
		t.Errorf("coloured text: got %q, want %q", got, want)
	}
}
