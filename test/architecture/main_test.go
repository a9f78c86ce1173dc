package architecture_test

import (
	"os"
	"testing"
)

// The rules name files relative to the repository's root.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		panic(err)
	}
	m.Run()
}
