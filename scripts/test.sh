#!/usr/bin/env bash
# Installs what a run of the tests needs, and starts it: scripts/test.sh check|short|long|race|arm64 [PACKAGES…]
# internal/tools/testrun describes the runs.
set -euo pipefail
cd "$(dirname "$0")/.."
run=${1:?usage: scripts/test.sh check|short|long|race|arm64 [PACKAGES…]}
shift
export CGO_ENABLED=0

[ "$run" != long ] || scripts/history.sh
go=$(scripts/setup.sh "${run/short/test}" | tail -n 1)
# Tests run the go command too, and programs that are not on the PATH of a user without root.
export PATH=$(dirname "$go"):$PATH:/usr/sbin:/sbin:${XDG_CACHE_HOME:-$HOME/.cache}/dfs-tools
# With -trimpath, another clone and `make build` use the same entries of Go's cache. Such a binary finds Go's
# sources only through GOROOT.
GOFLAGS="$("$go" env GOFLAGS) -trimpath"
GOROOT=$("$go" env GOROOT)
export GOFLAGS GOROOT

case $run in
check)
	scripts/gofmt.sh "$go"
	;;
long)
	if [ $# -eq 0 ]; then
		scripts/setup.sh lint >/dev/null
		scripts/lint.sh "$go"
	fi
	export DFS_SEED=${DFS_SEED:-$(packaging/version.sh time)}
	echo "---- DFS_SEED=$DFS_SEED"
	;;
esac
testrun=$("$go" tool -n testrun)
exec "$testrun" -spent "${SECONDS}s" "$run" "$@"
