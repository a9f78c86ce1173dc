# shellcheck shell=bash
# as_plan FILE TASK submits a task of the guide under another id, as a plan that waits for a signal.
as_plan() {
	sed -e "s/^task_id: .*/task_id: $2/" -e 's/^workflow: .*/workflow: plan\ninput: {steps: [{id: wait, signal: go}]}/' "$1" |
		leasehold task create -f -
}

for month in march april may; do as_plan yaml-2 "$month"; done
reaches march running
reaches april running
await import/acme leasehold run show may
prints '^status[[:space:]]+pending'

# The urgent task waits for the same key, and takes the next slot although it is newer.
grep ^concurrency yaml-2 >>yaml-1
as_plan yaml-1 urgent
leasehold run signal march go
reaches urgent running
reaches may pending

for task in april may urgent; do leasehold run signal "$task" go; done
reaches may succeeded
