package supervisor

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
)

func TestOnlyADeliberateSecondSignalHurries(t *testing.T) {
	t.Parallel()
	const hup, term = syscall.SIGHUP, syscall.SIGTERM
	for name, c := range map[string]struct {
		signals    []os.Signal
		supervised bool
		stops      int
	}{
		"a second Ctrl-C":             {[]os.Signal{os.Interrupt, os.Interrupt}, false, 2},
		"a second SIGTERM":            {[]os.Signal{term, hup, term}, false, 2},
		"a closed terminal":           {[]os.Signal{hup, hup}, false, 1},
		"a logout":                    {[]os.Signal{hup, term, hup}, false, 1},
		"the host and the supervisor": {[]os.Signal{term, term}, true, 1},
	} {
		var pipe *os.File
		if c.supervised {
			reader, writer, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { reader.Close() })
			writer.Close()
			pipe = reader
		}
		synctest.Test(t, func(t *testing.T) {
			received, stops := make(chan os.Signal, 3), make(chan os.Signal, 3)
			for _, s := range c.signals {
				received <- s
			}
			go forwardStops(t.Context(), received, stops, pipe)
			synctest.Wait()
			if len(stops) != c.stops {
				t.Errorf("%s: %d stops, want %d", name, len(stops), c.stops)
			}
		})
	}
}
