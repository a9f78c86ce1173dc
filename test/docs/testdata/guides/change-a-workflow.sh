# shellcheck shell=bash disable=SC2154 # scenario.sh sets run
submit other-workflow import file
for task in checkout-1 checkout-2; do
	submit "$task" checkout 5
	await '"signal"' leasehold run export "$task"
done

# The stock program lacks the workflows. The Python guide's test runs this command with an app.
code=4 guide 'run check --app' '--app shop:app=--workflow checkout'
prints 'missing workflow: 2 runs of checkout'
"$GUIDEAPP" run check --workflow checkout >out
prints '2 fit'
code=4 guide './shop run check' "./shop=EDITED=1 $GUIDEAPP" 'run check=run check --workflow checkout'
diff text-1 <(head -n 4 stdout)

guide 'run export'
cp runs.jsonl out
prints "$run"
omits '"import"'

# This run blocks, because its retry no longer reaches the alert.
respond ship 422
submit obsolete-alert order true
reaches obsolete-alert failed
respond ship 200
leasehold task retry obsolete-alert --step ship --reason 'only an alert followed'
await obsolete-alert leasehold run blocked
guide 'run blocked'
prints 'obsolete-alert.*alert'
guide --dry-run
prints 'obsolete-alert.*alert'
guide 'run continue'
reaches obsolete-alert succeeded
called 1 'ship "obsolete-alert" 200'

submit old-release import file
guide 'rollout canary'
submit new-release import file
leasehold run list --queue default.v2 >out
prints new-release
omits old-release
leasehold rollout canary --queue default --off --reason 'other scenarios use the default queue'
# Other scenarios select runs by filter.
for task in checkout-1 checkout-2 other-workflow old-release new-release; do leasehold run cancel "$task"; done
