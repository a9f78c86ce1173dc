//go:build suite

package python_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

func TestDataPolicyGuideStoresNoCardNumber(t *testing.T) {
	t.Parallel()
	var files strings.Builder
	guide := doctest.Section(t, "../../docs/guides/data-policy.md", "Encrypt a Python workflow's input")
	for _, block := range doctest.Fence.FindAllStringSubmatch(guide, -1) {
		fmt.Fprintf(&files, "cat >%s <<'END'\n%sEND\n", block[2], block[3])
	}
	runDev(t, files.String()+`leasehold keys new --dir keys
token=$(leasehold console new-token shop submitter 2>tokens)
echo 'console: {tokens_file: tokens}' >>leasehold.yaml
flags='--app billing:app --config leasehold.yaml'
start
python - "$(awk '/^Console/ { print $2 }' dev.log)" "$token" <<'END'
import sys, leasehold, submit
for _ in range(2):
    result = submit.submit_payment(leasehold.Client(*sys.argv[1:]), "a", "4000056655665556")
    assert result == "charged the card ending in 5556", result
END
kill $dev; wait $dev
# The folder has the database's files, so the result is found in it.
grep -rq 'ending in 5556' .leasehold
if grep -r 4000056655665556 .leasehold; then exit 1; fi
`)
}
