guide 'keys new'
ls -ld keys >out
prints '^drwx------'
for keyset in seal digest open; do
	test -s keys/$keyset*
	settings+=(--set "data.${keyset}_keyset_file=$(echo "$PWD"/keys/$keyset*)")
done
leasehold config validate "${settings[@]}"
