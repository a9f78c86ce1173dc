# shellcheck shell=bash disable=SC2154 # scenario.sh sets run
submit other import file
submit exported refund order-41
reaches exported running
guide 'run export'
cp runs.jsonl out
prints "$run"
omits '"import"'
