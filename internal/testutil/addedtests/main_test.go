package main

import (
	"os"
	"testing"
	"testing/fstest"
)

func TestPatternHasOnlyTheTestsOfHigherTiers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"a_test.go": {Data: []byte("package p\nfunc TestQuick() {}")},
		"b_test.go": {Data: []byte("//go:build ci\n\npackage p\nfunc TestSlow() {}\nfunc FuzzSlow() {}\nfunc setup() {}")},
		"c_test.go": {Data: []byte("//go:build release && !race\n\npackage p\nfunc TestRare() {}")},
	}); err != nil {
		t.Fatal(err)
	}
	for tag, want := range map[string]string{"": "^(FuzzSlow|TestRare|TestSlow)$", "ci": "^(TestRare)$"} {
		if got, err := addedTests(dir, []string{tag}); got != want || err != nil {
			t.Errorf("added to %q: %s, %v; want %s", tag, got, err, want)
		}
	}
}
