//go:build suite

package python_test

import "testing"

// The pauses after a failed attempt and a failed lookup outlast the test, so only a reload can end them.
func TestDevReloadsAnEditedApp(t *testing.T) {
	t.Parallel()
	runDev(t, `flags='--app mine:app --config mine.yaml --reload --ephemeral'
cp "$TESTDATA/reloaded.py" mine.py
echo 'TEXT = "hello"' >wording.py
cat >mine.yaml <<END
worker: {retry_base: 1h, retry_cap: 1h}
reconciler: {interval: 200ms, backoff_base: 20m, backoff_cap: 20m}
tools:
  - {name: render, config: {timeout: 10m}}
  - {name: charge, config: {capabilities: {class: operation_query}}}
END
submit() { echo "{task_id: $1, workflow: ${1%-*}}" | leasehold task create -f - "${@:2}"; }
result() { [[ $(submit "$1" --wait --timeout 50s) == "\"$2\"" ]]; }
go_on() { leasehold run signal "$1" go --data 1; }
reloads=0 polls=0
reloaded() { await '^reloaded mine:app' $((++reloads)); }

start
for task in rendering charging waiting-{1,2} changing; do submit $task; done
submit raising --wait --timeout 4m >raising.out 2>raising.log & waiter=$!
await 'task raising: .*out of ink'
await 'mine.py", line .* in raising'
await 'the lookup of charge raised'
until [[ -e renders ]] && grep 'out of ink' raising.log && leasehold run export changing | grep '"signal"'; do sleep 0.2; done

: New code takes over beside a running call, at the same address.
address=$(grep /tools/charge .leasehold/leasehold.yaml)
sed -i 's/^VERSION = "old"/VERSION = "new"/' mine.py
reloaded
grep -F "$address" .leasehold/leasehold.yaml
await 'misfit: 1 run of changing'
go_on waiting-1
result waiting-1 'hello new'
result raising new
wait $waiter
[[ $(<raising.out) == '"new"' && $(grep -c '^task raising' raising.log) == 1 ]]
result charging new
touch finish
result rendering 'old tool, new workflow'
[[ $(<renders) == old ]]

: A module is watched although only a function imports it.
echo 'TEXT = "howdy"' >wording.py
reloaded

: Runs wait while a new module is missing, and while it has a syntax error.
echo 'import extra' >>mine.py
await "No module named 'extra'"
go_on waiting-2
echo 'def (' >extra.py
await SyntaxError
touch mine.py
await 'the error remains'
[[ $(grep -c SyntaxError dev.log) == 1 ]]
leasehold run list --status live | grep waiting-2

: The fix brings a tool, whose entry has a mistake at first.
cat >extra.py <<END
from mine import app

@app.tool
async def ship() -> str:
    return "shipped"

@app.workflow
async def shipping(run) -> str:
    return await ship()
END
reloaded
result waiting-2 'howdy new'
echo '  - {name: ship, config: {capabilities: {aproval: true}}}' >>mine.yaml
await 'aproval (mine.yaml:6)'
sed -i s/aproval/approval/ mine.yaml
reloaded
submit shipping-1
await 'task shipping-1: .*approval'

: A rule ends with its entry.
sed -i /ship/d mine.yaml
reloaded
while leasehold tool list 2>&1 | grep 'in force: .*approval'; do ((++polls < 50)); sleep 0.2; done
result shipping-2 shipped
[[ $(grep -c 'starting PostgreSQL' dev.log) == 1 ]]
kill $dev; wait $dev
`)
}
