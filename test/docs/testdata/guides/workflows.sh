# shellcheck shell=bash
submit old-release import file
guide 'rollout canary'
submit new-release import file
leasehold run list --queue default.v2 >out
prints new-release
omits old-release
leasehold rollout canary --queue default --off --reason 'other scenarios use the default queue'
