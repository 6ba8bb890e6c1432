#!/usr/bin/env bash
# Fails if gofmt would change a file: scripts/gofmt.sh GO
set -euo pipefail
cd "$(dirname "$0")/.."
# The directories come from the go command, because a source archive has no git, and the demo's mount is in the tree.
directories=$("$1" list -e -find -f '{{.Dir}}' ./... && "$1" -C bench list -e -find -f '{{.Dir}}' ./...)
files=()
while read -r directory; do
	files+=("$directory"/*.go)
done <<<"$directories"
unformatted=$("$("$1" env GOROOT)/bin/gofmt" -l "${files[@]}")
[ -z "$unformatted" ] || { echo "gofmt: $unformatted"; exit 1; }
