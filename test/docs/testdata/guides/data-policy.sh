# shellcheck shell=bash
guide 'keys new'
ls -ld keys >out
prints '^drwx------'
for keyset in seal digest open; do
	test -s keys/$keyset*
	settings+=(--set "data.${keyset}_keyset_file=$(echo "$PWD"/keys/$keyset*)")
done
leasehold config validate "${settings[@]}"

echo '{"pointer": "private", "other": "public"}' >input.json
inline 'leasehold keys seal --task ID --at /pointer < input.json' "ID=sealed ${settings[*]}"
# shellcheck disable=SC2016 # the dollar sign is in the output
prints '"pointer": ?\{"\$sealed"'
prints public
omits private

inline 'leasehold keys rotate --open keys/open_keyset --dir newer'
(($(wc -c <newer/open_keyset) > $(wc -c <keys/open_keyset))) || fail "the keyset has no new key"
