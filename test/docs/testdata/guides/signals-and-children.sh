# shellcheck shell=bash disable=SC2154 # scenario.sh sets run
plan approved '{id: ship, tool: ship, request: approved, approval: true}'
approved=default/$run/ship/1
plan denied '{id: ship, tool: ship, request: denied, approval: true}'
denied=default/$run/ship/1
for operation in "$approved" "$denied"; do await "$operation" leasehold operation list --needs-approval; done
guide --needs-approval
prints "$approved"
guide approve "ID=$approved"
reaches approved succeeded
guide deny "ID=$denied"
reaches denied failed
called 0 'ship "denied"'

plan order-41 '{id: payment, signal: paid}'
guide 'run signal'
reaches order-41 succeeded
prints '"payment": ?4900'
