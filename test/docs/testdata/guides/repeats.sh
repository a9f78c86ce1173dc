# shellcheck shell=bash disable=SC2154 # scenario.sh sets run
step='{id: refund, tool: payments.refund, request: {charge: ch_9}}'
plan holder "$step"
holder=default/$run/refund/1
reaches holder succeeded
plan repeat "$step"
reaches repeat failed
called 1 'payments.refund .*ch_9'

guide allow-repeat "OPERATION=$holder"
guide 'task retry' TASK=repeat
reaches repeat succeeded

# Only one repeat was allowed.
plan third "$step"
reaches third failed
called 2 'payments.refund .*ch_9'
