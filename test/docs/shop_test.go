//go:build release

package docs_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
)

// The README leaves the shop running, and testdata/shop_failures.py then tries its table of failures.
func TestShopExampleRunsFromTheWheel(t *testing.T) {
	t.Parallel()
	const copyExample = "```sh\n" + `cp "$LEASEHOLD"/examples/fastapi-shop/*.{py,txt} "$LEASEHOLD/test/docs/testdata/shop_failures.py" .` + "\n```\n"
	const tryFailures = "```sh\ntest \"$(command -v leasehold)\" -ef venv/bin/leasehold\nORDER=$order python -m unittest -f shop_failures\n```\n"
	config := "```yaml file=leasehold.yaml\n" + doctest.Read(t, "../../examples/fastapi-shop/leasehold.yaml") + "```\n"
	ports := strings.NewReplacer("127.0.0.1:8088", wiretest.ReserveAddress(t), "8000", wiretest.ReservePort(t))
	doctest.Run(t, buildWheel+copyExample+ports.Replace(config+doctest.Read(t, "../../examples/fastapi-shop/README.md"))+tryFailures,
		append(userEnviron(t), "PROGRAM="+filepath.Join(programs.Folder(t, "leasehold"), "leasehold"), "PYTHONPATH=", "PYTHONDONTWRITEBYTECODE=",
			"PIP_COMPILE=false", "PIP_CONSTRAINT="+filepath.Join(programs.Root, "clients/python/requirements-dev.txt")))
}
