#!/usr/bin/env bash
# Runs a command with a PATH that has only Go, make and the basic utilities, as on a fresh machine.
set -euo pipefail
bin=$(mktemp -d)
trap 'rm -rf "$bin"' EXIT
chmod 755 "$bin" # as root, PostgreSQL runs under another user
for program in go make bash sh env awk basename cat chmod cp cut date dd dirname echo false find getconf grep head id kill ln ls \
	mkdir mkfifo mktemp mv paste printf ps pwd rm sed seq setsid sleep sort tail tee test touch tr true uname wc xargs yes; do
	if path=$(type -P "$program"); then
		ln -s "$path" "$bin"
	fi
done
PATH=$bin "$@"
