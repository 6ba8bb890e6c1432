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
go=$(scripts/setup.sh "${run/short/test}" | tail -n 1)
# Tests run programs that are not on the PATH of a user without root.
export PATH=$PATH:/usr/sbin:/sbin:${XDG_CACHE_HOME:-$HOME/.cache}/dfs-tools
source scripts/goenv.sh

case $run in
check)
	scripts/gofmt.sh "$go"
	;;
long)
	if [ $# -eq 0 ] && [ -z "${DFS_GROUP:-}" ]; then
		scripts/setup.sh lint >/dev/null
		scripts/lint.sh "$go"
	fi
	[ "${ALL:-0}" = 0 ] || run=all
	;;
esac
testrun=$("$go" tool -n testrun)
exec "$testrun" -spent "${SECONDS}s" -group "${DFS_GROUP:-}" "$run" "$@"
