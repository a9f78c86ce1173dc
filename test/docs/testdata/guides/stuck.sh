# shellcheck shell=bash disable=SC2154 # scenario.sh sets run
# unknown TASK sends a mail whose outcome needs manual review.
unknown() {
	plan "$1" "{id: mail, tool: mail, request: $1}"
	operation=default/$run/mail/1
	await "$operation" leasehold operation list --needs-person
	called 1 "mail \"$1\" 500"
}

respond crm 429
plan down '{id: update, tool: crm, request: down}' 'tenant: acme'
respond mail 500
unknown seen
seen=$operation
unknown absent
absent=$operation
unknown again
again=$operation
unknown outage
outage=$operation
await tool_down leasehold run list --stuck

guide --stuck
prints 'seen.*review'
guide --cause
prints down
omits seen
guide 'run show' order-1=seen
prints '^cause.*manual review'
prints ^advice

guide --needs-person
prints "$seen"
prints 'HTTP 500'
guide 'operation show' "ID=$seen"
prints '"seen"'
prints 'yes +happened'

respond mail 200
guide --happened "ID=$seen"
reaches seen succeeded
prints msg_77
await 'yes +did_not_happen' leasehold operation show "$absent"
guide --did-not-happen "ID=$absent"
reaches absent failed
guide resend "ID=$again"
called 1 'mail "again" 200'

guide --dry-run
prints "$outage"
before=$(sed -n 's/.*--before[ =]\([0-9T:.Z+-]*[0-9Z]\).*/\1/p' out)
guide --before "2026-03-01T10:14:07.5Z=$before"
called 1 'mail "outage" 200'
called 0 'mail "(seen|absent)" 200'

guide 'queue pause'
guide 'tool pause'
plan held '{id: pay, tool: pay, request: held}'
await held leasehold run list --cause paused
guide 'queue list'
prints 'bulk.*warehouse migration'
guide 'queue resume'
leasehold queue list >out
omits 'warehouse migration'
called 0 'pay "held"'
guide 'tool resume'
reaches held succeeded
