# shellcheck shell=bash
# Functions for the scenarios in guides/. A scenario runs in a folder that has its guide's commands as
# command-1, command-2 and so on, and the guide's other blocks as yaml-N and text-N.
set +x -o pipefail
ran=0
find "$SERVICE" -type f ! -name calls -delete

fail() {
	echo "FAILED: $*" >&2
	exit 1
}

# guide TEXT [OLD=NEW]... runs the guide's next command, which must contain TEXT, with its placeholders replaced.
# The command must exit with $code, by default 0. Its output is in the files stdout and stderr, and both are in out.
guide() {
	local command
	ran=$((ran + 1))
	command=$(<"command-$ran")
	[[ $command == *"$1"* ]] || fail "the scenario expects '$1', but the guide's next command is: $command"
	execute "$command" "${@:2}"
}

# inline COMMAND [OLD=NEW]... is like guide, for a command that the guide has within a sentence or a table.
inline() {
	grep -qF -- "\`$1\`" "$LEASEHOLD/docs/guides/$GUIDE.md" || fail "the guide does not have: $1"
	execute "$@"
}

execute() {
	local command=$1 pair status=0
	for pair in "${@:2}"; do command=${command//"${pair%%=*}"/${pair#*=}}; done
	echo "\$ $command"
	bash -euo pipefail -c "$command" >stdout 2>stderr || status=$?
	cat stdout stderr | tee out
	((status == ${code:-0})) || fail "exit code $status, want ${code:-0}"
}

all_commands_ran() {
	local next=command-$((ran + 1))
	[[ ! -e $next ]] || fail "the scenario does not run: $(<"$next")"
}

# prints and omits check the file out for a regular expression.
prints() { grep -qE -- "$1" out || fail "no '$1' in: $(<out)"; }
omits() { ! grep -E -- "$1" out || fail "unexpected '$1'"; }

# await PATTERN COMMAND... repeats a command until its output matches, and leaves that in out.
await() {
	local limit=$((SECONDS + 180))
	until
		"${@:2}" >out 2>&1 || true
		grep -qE -- "$1" out
	do
		((SECONDS < limit)) || fail "no '$1' from ${*:2}: $(<out)"
		sleep 0.2
	done
}

# submit TASK WORKFLOW INPUT [FIELDS] and plan TASK STEPS [FIELDS] create a task, and set run to its run's id.
# shellcheck disable=SC2034 # the scenarios read it
submit() { run=$(leasehold task create -f - <<<"{task_id: $1, workflow: $2, input: $3, ${4:-}}" | tail -n 1 | cut -f 2); }
plan() { submit "$1" plan "{steps: [$2]}" "${3:-}"; }

# reaches TASK STATUS waits for the status of the task's latest run, and leaves the run's details in out.
reaches() { await "^status[[:space:]]+$2" leasehold run show "$1"; }

# respond TOOL STATUS sets the service's response. 422 is a rejection, 429 an outage, and 500 an unknown outcome.
respond() { printf %s "$2" >"$SERVICE/$1"; }

# called COUNT PATTERN waits until the service has logged exactly that many matching calls.
called() { await "^$1\$" grep -cE -- "^$2" "$SERVICE/calls"; }

# serve_tokens starts a console at $CONSOLE that accepts the entries in the file tokens.
serve_tokens() {
	leasehold console --alone --listen "$CONSOLE" --set "console.tokens_file=$PWD/tokens" 2>console.log &
	await '"role"' curl -sS "http://$CONSOLE/api/v1/me"
}

# creates STATUS TOKEN TENANT TOOL checks the HTTP status with which that console responds to a new plan.
creates() {
	curl -sS -w '\n%{http_code}\n' "http://$CONSOLE/api/v1/tasks" -H "Authorization: Bearer $2" -H 'Content-Type: application/json' \
		-d '{"task_id": "'"$3-$4"'", "tenant": "'"$3"'", "workflow": "plan", "input": {"steps": [{"id": "a", "tool": "'"$4"'", "request": {}}]}}' >out
	prints "^$1\$"
}
