# shellcheck shell=bash disable=SC2154 # scenario.sh sets run
# charged TASK starts a plan that makes a charge with an undo, and then waits.
charged() {
	plan "$1" "{id: charge, tool: charge, request: $1, compensate: {tool: refund, request: $1}}, {id: wait, signal: go, needs: [charge]}"
	operation=default/$run/charge/1
	await "$operation" leasehold operation list --status succeeded
}

undo_fails() {
	respond refund 422
	charged "$1"
	leasehold run cancel "$1" --reason test
	reaches "compensate/$run" failed
	await "$operation" leasehold operation list --undo-failed
	respond refund 200
}

charged order-1
guide --dry-run
prints 'charge.*undo with refund'
reaches order-1 running
guide 'run cancel'
reaches order-1 cancelled
reaches "compensate/$run" succeeded
called 1 'refund "order-1" 200'

charged order-2
guide --keep-effects
reaches order-2 cancelled
await 'given.up' leasehold run show order-2

undo_fails resent
guide compensate/RUN "RUN=$run"
reaches "compensate/$run" succeeded
called 1 'refund "resent" 200'
undo_fails phoned
guide --external "OPERATION=$operation"
await '^ *undone' leasehold run show phoned
undo_fails kept
guide --give-up "OPERATION=$operation"
await 'given.up' leasehold run show kept
called 0 'refund "(phoned|kept|order-2)" 200'

respond ship 422
submit retried order false
reaches retried failed
respond ship 200
guide --dry-run order-1=retried
# A pipe gets the guide's table without its header.
diff -w <(tail -n +2 text-1) stdout
reaches retried failed
guide --reason order-1=retried
reaches retried succeeded
called 1 'charge "retried"'
called 1 'ship "retried" 200'

respond ship 422
respond pay 422
submit payroll-7 payroll '{}'
reaches payroll-7 failed
guide --step
prints 'pay-ann.send_again'
prints 'pay-bob.keep_failure'
prints 'label.send_again'

guide --fresh
prints charge
omits 'reuse|repeats an effect'
reaches order-1 cancelled

# The remaining commands are in docs/reference/retries.md.
printf '%s\n' unclear-1 unclear-2 >tasks.txt
for task in $(<tasks.txt); do
	submit "$task" order true
	reaches "$task" failed
done
respond ship 200
code=4 guide --workflow
prints 'unclear-1.*alert'
prints 'unclear-2.*alert'
guide 'task retry {}'
for task in $(<tasks.txt); do await "$task" leasehold run blocked; done
guide 'run blocked'
prints 'unclear-1.*alert'
prints 'unclear-2.*alert'
guide 'run continue {}'
for task in $(<tasks.txt); do
	reaches "$task" succeeded
	called 1 "ship \"$task\" 200"
done
