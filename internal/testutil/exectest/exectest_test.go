package exectest_test

import (
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/exectest"
)

func TestProgramRunsWhileOthersFork(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			path := filepath.Join(dir, strconv.Itoa(i))
			for range 40 {
				exectest.WriteProgram(t, path, "#!/bin/sh\n")
				if err := exec.CommandContext(t.Context(), path).Run(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
}
