//go:build release && !race

package console_test

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"
)

const (
	axeVersion = "4.14.2"
	axeDigest  = "4f9b0b180ddb9182920e95d5ae9cf1c4d55b71b9ceacf1d1cf42b06b13de7e34"
)

var axeOnce sync.Once //nolint:gochecknoglobals // one download for all tests

// axe returns the checker's source, from the cache or from npm.
func axe(t *testing.T) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(cache, "leasehold-test", "axe-core-"+axeVersion)
	file := filepath.Join(dir, "package", "axe.min.js")
	axeOnce.Do(func() {
		if _, err := os.Stat(file); err == nil {
			return
		}
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithTimeout(context.Background(), 2*time.Minute)
		defer stop()
		pack := exec.CommandContext(ctx, "npm", "pack", "--silent", "axe-core@"+axeVersion)
		pack.Dir = dir
		if out, err := pack.CombinedOutput(); err != nil {
			t.Fatalf("fetch axe-core: %v\n%s", err, out)
		}
		untar := exec.CommandContext(ctx, "tar", "xzf", "axe-core-"+axeVersion+".tgz", "package/axe.min.js")
		untar.Dir = dir
		if out, err := untar.CombinedOutput(); err != nil {
			t.Fatalf("unpack axe-core: %v\n%s", err, out)
		}
	})
	src, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if sum := sha256.Sum256(src); hex.EncodeToString(sum[:]) != axeDigest {
		t.Fatalf("%s is not axe-core %s", file, axeVersion)
	}
	return string(src)
}

// checkAccessibility runs axe on the page. It expands all collapsed sections first, because axe
// skips hidden elements, and restores them afterwards.
func (tb *tab) checkAccessibility(src, name string) {
	tb.t.Helper()
	tb.eval(src + "; true")
	tb.eval(`window.folds = [...document.querySelectorAll('details')].map(d => [d, d.name, d.open]);
	  folds.forEach(([d]) => { d.name = ''; d.open = true }); true`)
	defer tb.eval(`folds.forEach(([d, name, open]) => { d.open = open; d.name = name }); true`)
	faults := tb.eval(`axe.run({resultTypes: ['violations']}).then(r => r.violations.map(v => v.impact + ' ' + v.id + ': ' +
	  v.nodes.map(n => n.target.join(' ') + ' ' + n.any.map(a => a.message).join(' ')).join('; ')).join('\n'))`)
	if faults != "" {
		tb.t.Errorf("%s: axe finds\n%s", name, faults)
	}
}
