#!/usr/bin/env bash
# Which errors of the storage packages no test has produced: scripts/errcover.sh GO
# It counts their own tests, and the processes of tests/rot and tests/replace that end by themselves: one that is killed writes no counts.
# The list is written to out/errors-unreached.txt.
set -euo pipefail
cd "$(dirname "$0")/.."
go=$1 storage=./wal/...,./blockstore/...
export DFS_TIER=all
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT
mkdir -p "$out/counts" out
"$go" test -count=1 -timeout 30m -coverpkg=$storage -coverprofile="$out/own" ./wal/... ./blockstore/...
"$go" build -cover -coverpkg=./cmd/dfs,$storage -o "$out/dfs" ./cmd/dfs # without the main package nothing is written
DFS_BINARY=$out/dfs GOCOVERDIR=$out/counts "$go" test -count=1 -timeout 30m ./tests/rot ./tests/replace
"$go" tool covdata textfmt -i "$out/counts" -o "$out/processes"
cat "$out/own" "$out/processes" >"$out/all"
"$go" run ./tests/tools/errcover -list "$out/all" $("$go" list ./wal/... ./blockstore/... | sed 's,^dfs/,,') | tee out/errors-unreached.txt
