#!/usr/bin/env bash
# Runs `leasehold failover recover` with the given flags in a new Job, as audit.sh runs an audit.
#
#   deploy/k8s/recover.sh --fenced --reason WHY
FAILOVER_COMMAND=recover exec "$(dirname "$0")/audit.sh" "$@"
