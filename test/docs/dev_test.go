//go:build ci

package docs_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/test/lab"
)

func TestDevInstancesDoNotDisturbEachOther(t *testing.T) {
	t.Parallel()
	const commands = `mkdir one two
echo 'console: {listen: "CONSOLE"}' >two/leasehold.yaml
(cd one && exec leasehold dev --ephemeral 2>../one.log) & one=$!
# It reads the folder's leasehold.yaml without --config.
(cd two && exec leasehold dev --ephemeral 2>../two.log) & two=$!
await() { until grep -q Ctrl-C "$1"; do kill -0 "$2"; sleep 0.2; done; }
await one.log $one
await two.log $two
grep -F http://CONSOLE two.log
test -z "$(grep -hv /mcp one.log two.log | grep -o 'http://[0-9.:]*' | sort | uniq -d)"
cd one
cp .leasehold/leasehold.yaml before.yaml
code=0; timeout 60 leasehold dev --ephemeral 2>again.log || code=$?
test $code = 4
grep 'already running' again.log
cmp .leasehold/leasehold.yaml before.yaml
leasehold run list
kill $one $two; wait $one; wait $two
cd ../two
code=0; timeout 60 leasehold dev --ephemeral --dir . || code=$?
test $code = 2
grep -F CONSOLE leasehold.yaml
timeout 60 leasehold dev --reload 2>&1 | grep 'needs --app'
`
	doctest.Run(t, "```sh\n"+strings.ReplaceAll(commands, "CONSOLE", wiretest.ReserveAddress(t))+"```\n", userEnviron(t))
}

func TestDevNeedsNobodyAfterARestartOrAReset(t *testing.T) {
	t.Parallel()
	const commands = `cd "$FOLDER"
for step in start restart reset; do
  [ $step != reset ] || rm -r .leasehold
  leasehold dev 2>$step.log & dev=$!
  until grep -qs Ctrl-C $step.log; do kill -0 $dev; sleep 0.2; done
  leasehold failover status
  kill $dev; wait $dev
done
`
	doctest.Run(t, "```sh\n"+commands+"```\n", append(userEnviron(t), "FOLDER="+lab.SharedDir(t)))
}
