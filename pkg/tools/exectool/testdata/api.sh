# shellcheck shell=sh
# A tool over somebody's API: the operation is its key.
operation=$(cat)
id=$(printf '%s' "$operation" | sed 's/.*"operation_id":"\([^"]*\)".*/\1/')
request=$(printf '%s' "$operation" | sed 's/.*"request":\(.*\)}$/\1/')
work=$(mktemp -d) || exit 198
trap 'rm -rf "$work"' EXIT

case $operation in
'{"mode":"query"'*)
	status=$(curl --silent --max-time 10 --output "$work/body" --write-out '%{http_code}' \
		--header "Idempotency-Key: $id" "$API/effects") || exit 198
	case $status in
	200) cat "$work/body"; exit 0 ;;
	404) exit 196 ;;
	esac
	exit 198 ;;
'{"mode":"list"'*)
	since=$(printf '%s' "$operation" | sed 's/.*"since":"\([^"]*\)".*/\1/')
	exec curl --silent --show-error --fail --max-time 60 --get --data-urlencode "since=$since" "$API/list" ;;
esac

status=$(curl --silent --max-time 10 --output "$work/body" --dump-header "$work/head" --write-out '%{http_code}' \
	--header "Idempotency-Key: $id" --header 'Content-Type: application/json' \
	--data-binary "$request" "$API/effects") || exit 198 # it may have arrived
header() { sed -n "s/^$1: *//Ip" "$work/head" | tr -d '\r'; }
case $status in
200) cat "$work/body"; exit 0 ;;
202 | 409) exit 195 ;;
400) exit 193 ;;
401) exit 194 ;;
422) exit 197 ;;
429)
	delay=$(header retry-after)
	case $delay in
	*[!0-9]*) delay=$(($(date -d "$delay" +%s) - $(date -d "$(header date)" +%s))) ;;
	esac
	echo "{\"retry_after\": $delay}"
	exit 194 ;;
esac
exit 198
