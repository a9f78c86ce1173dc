//go:build release

package fieldcases_test

import (
	"os"
	"testing"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs = lab.Programs{Extra: []string{"./test/e2e/fieldcases/internal/labworker"}}

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }

// world extends lab.World, so that the tests can add methods.
type world struct {
	*lab.World

	t *testing.T
}

func newWorld(t *testing.T) *world {
	t.Helper()
	return &world{World: labtest.New(t, &programs), t: t}
}

// receive waits for a value.
func receive[T any](w *world, what string, c <-chan T) (v T) {
	w.T.Helper()
	w.Until(what, func() bool {
		select {
		case v = <-c:
			return true
		default:
			return false
		}
	})
	return v
}

// offer sends a value unless the channel is full, so that a Tool's hook never blocks.
func offer[T any](c chan<- T, v T) {
	select {
	case c <- v:
	default:
	}
}
