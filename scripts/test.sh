#!/usr/bin/env bash
# Runs tests, and ends with go test's own closing lines and the failures. A skipped test counts as a failure.
#
#   scripts/test.sh GO all          every test of both modules
#   scripts/test.sh GO race         the concurrent packages under the race detector, without their slow tests
#   scripts/test.sh GO quick        the tests that are quick and need no root
#   scripts/test.sh GO PACKAGES…    gofmt, go vet and every test of these packages
set -euo pipefail
cd "$(dirname "$0")/.."
go=$1
shift
PATH=$(dirname "$go"):$PATH # tests run the go command, too
export PATH
report=$(mktemp)
trap 'rm -f "$report"' EXIT
"$go" build -o "$report" ./internal/tools/testreport

concurrent=(./blockstore/{blockrpc,device,raftstore}/... ./lockserver/... ./wal/... ./fs ./fs/{filerpc,internal}/... ./fuse/... ./posixclient
	./internal/net/... ./internal/client/{enrol/...,fileconn} ./internal/{auth/{roster,token},base/share,fileserver/router,node/issuer}
	./internal/pool/{disk,poolrpc} ./internal/node/{storage,poolleader} ./internal/ops/backup/target ./internal/cli/serve/...)
slow="^($(grep '^Test' scripts/slow-tests.txt | paste -sd '|'))\$"
# Tests on real processes share two cores: few packages at a time.
flags=(-count=1 -timeout 30m -p 3 -json)

case $1 in
all)
	# Link dfs once for all packages. The harness knows this directory's name, and cleans up after a killed run.
	if [ -z "${DFS_BINARY:-}" ]; then
		shared=${TMPDIR:-/tmp}/dfs-test-bin-$$
		mkdir -m 755 "$shared"
		trap 'rm -rf "$report" "$shared"' EXIT
		export DFS_BINARY=$shared/dfs
		"$go" build -o "$DFS_BINARY" ./cmd/dfs
	fi
	{
		failed=0
		# The slow packages start first, so that the quick ones fill the end.
		"$go" test "${flags[@]}" ./tests/... ./... || failed=1
		"$go" -C bench test "${flags[@]}" ./... && exit $failed
	} | "$report"
	;;
race)
	echo "---- with the race detector"
	# When a member's address changes, hashicorp/raft rewrites the peer while updateLastAppended reads its unchanged id.
	library_race='^(TestAllMembersMove|TestCopyAfterAllHaveMoved)$'
	# Go 1.26 gives all timers of a synctest bubble one race context. The detector crashes if two threads use it at once.
	if [[ $("$go" env GOVERSION) == go1.26* ]]; then
		flags+=(-cpu 1)
	fi
	CGO_ENABLED=1 "$go" test "${flags[@]}" -race -short -skip "$slow|$library_race" "${concurrent[@]}" | "$report"
	;;
quick)
	scripts/gofmt.sh "$go"
	{
		failed=0
		# The packages under tests run clusters of processes. The other three mount or change their user.
		"$go" test -json -count=1 -short -skip "$slow" $("$go" list ./... | grep -Ev '^dfs/(tests/.*|fuse|fuse/internal/procfs|internal/fileserver/mounting)$') || failed=1
		"$go" test -json -count=1 -run '^Test(GoAPI|RPCs)$' ./tests/release && exit $failed
	} | "$report" -without-root
	;;
*)
	scripts/gofmt.sh "$go"
	"$go" vet "$@"
	"$go" test "${flags[@]}" "$@" | "$report"
	;;
esac
