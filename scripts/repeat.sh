#!/usr/bin/env bash
# The fault and concurrency packages, again and again: scripts/repeat.sh GO TIMES JOBS
# They are built once, and run JOBS at a time, the longest first: most wait more than they work.
# Each round adds a line to out/repeats.txt: when, at which commit, passed or which packages failed, seconds, and which seeds of the simulation: 300 of them,
# but such that no round before had. The first failure ends it. The output of each round, and the logs of clusters that failed, are kept in out/repeat-logs.
set -euo pipefail
cd "$(dirname "$0")/.."
go=$1 times=$2 jobs=$3
packages=(tests/{sim,partition,coherence,rot,crash,replace,hostile,thin} blockstore/raftstore fs posixclient tests/enumerate fuse fs/filerpc
	blockstore{,/device,/blockrpc} lockserver{,/lockrpc} wal{,/seglog} internal/net/{cluster,mux,answers} internal/client/fileconn)
packages+=($("$go" list -f '{{if or .TestGoFiles .XTestGoFiles}}{{slice .ImportPath 4}}{{end}}' ./{blockstore/{raftstore,device},fs,fuse}/internal/...))
commit=$(git describe --always --exclude '*')
git diff --quiet HEAD -- . ':!docs' || commit+=-dirty

PATH=$(dirname "$go"):$PATH # tests run the go command, too
bin=$(mktemp -d)
trap 'rm -rf "$bin"' EXIT
chmod 755 "$bin" # tests run them as other users, too
export PATH bin DFS_TIER=all DFS_BINARY=$bin/dfs DFS_SIM_SEEDS=300 DFS_SIM_FROM DFS_SEED DFS_LOGS
"$go" build -o "$DFS_BINARY" ./cmd/dfs
"$go" test -c -o "$bin/" "${packages[@]/#/./}"

# run tests a package, and names it if it fails.
run() { (cd "$1" && time "$bin/${1##*/}.test" -test.v -test.timeout 30m) >"$DFS_LOGS/${1##*/}.log" 2>&1 || echo "dfs/$1"; }
export -f run

mkdir -p out
touch out/repeats.txt
for ((i = 1; i <= times; i++)); do
	DFS_SIM_FROM=$((10001 + DFS_SIM_SEEDS * $(wc -l <out/repeats.txt))) DFS_LOGS=$PWD/out/repeat-logs/$(date +%m%d-%H%M%S) begin=$SECONDS
	DFS_SEED=$DFS_SIM_FROM # of the other random tests
	mkdir -p "$DFS_LOGS"
	failed=$(xargs -n 1 -P "$jobs" bash -c 'run "$0"' <<<"${packages[*]}" | paste -sd ' ')
	result=${failed:+FAILED: $failed}
	echo "$(date -u +%FT%H:%MZ) $commit ${result:-passed}, $((SECONDS - begin)) s, $DFS_SIM_SEEDS seeds from $DFS_SIM_FROM on" | tee -a out/repeats.txt
	[ -z "$failed" ] || { echo "see $DFS_LOGS"; exit 1; }
done
