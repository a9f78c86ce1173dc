package architecture_test

import (
	"log"
	"os"
	"testing"
)

// The rules name files relative to the repository's root.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
