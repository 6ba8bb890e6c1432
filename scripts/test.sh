#!/usr/bin/env bash
# Installs what a run of the tests needs, and starts it: scripts/test.sh check|short|long|race|arm64 [PACKAGES…]
# tests/tools/testrun describes the runs.
set -euo pipefail
cd "$(dirname "$0")/.."
run=${1:?usage: scripts/test.sh check|short|long|race|arm64 [PACKAGES…]}
shift
export CGO_ENABLED=0

if [ "$run" = short ] && [ $# -eq 0 ] && [ "${ALL:-0}" = 0 ]; then
	run=core
fi
[ "$run" != long ] || scripts/history.sh
go=$(scripts/setup.sh check | tail -n 1)
# Tests run programs that are not on the PATH of a user without root.
export PATH=$PATH:/usr/sbin:/sbin:${XDG_CACHE_HOME:-$HOME/.cache}/dfs-tools
source scripts/goenv.sh

lints=false
if [ "$run" = long ] && [ $# -eq 0 ] && [ -z "${DFS_GROUP:-}" ]; then
	lints=true
fi

# apt leaves a processor idle, so the first program that the run needs is built meanwhile. The run reports its errors.
if $lints; then
	"$go" tool -n -modfile=lint/go.mod golangci-lint &>/dev/null &
elif [ "$run" = core ]; then
	"$go" build -o /dev/null ./cmd/dfs &>/dev/null &
fi
trap 'jobs -p | xargs -r kill' EXIT
scripts/setup.sh "${run/short/test}" >/dev/null
wait
trap - EXIT

case $run in
check)
	scripts/gofmt.sh "$go"
	;;
long)
	if $lints; then
		scripts/setup.sh lint >/dev/null
		scripts/lint.sh "$go"
	fi
	[ "${ALL:-0}" = 0 ] || run=all
	;;
esac
testrun=$("$go" tool -n testrun)
exec "$testrun" -spent "${SECONDS}s" -group "${DFS_GROUP:-}" "$run" "$@"
