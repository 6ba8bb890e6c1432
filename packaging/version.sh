#!/usr/bin/env bash
# Prints the version of this source tree. Its number is in number.txt, and its commit comes from git or from the stamp that
# `git archive` leaves.
#
#   packaging/version.sh          as `dfs version` shows it: 0.8.0+abc1234, with -dirty for a changed tree
#   packaging/version.sh debian   for the package: 0.8.0+20260102.030405.abc1234, so that a later commit sorts higher
#   packaging/version.sh time     the commit's time in seconds since 1970
set -euo pipefail
cd "$(dirname "$0")/.."
info=internal/base/version/buildinfo
number=$(<$info/number.txt)

# Without the test for .git, an archive unpacked inside another repository would get that repository's commit.
if [ -e .git ] && commit=$(git describe --exclude '*' --always --dirty 2>/dev/null); then
	time=$(git log -1 --no-show-signature --format=%ct)
elif ! { read -r _ time commit <$info/archive.txt && [[ $time =~ ^[0-9]+$ ]]; }; then
	commit='' time=$(date +%s)
fi

# Prints the latest time in the history, and how many commits have followed the first one with that time. The count
# orders the commits of one second, as after a rebase. An archive has no history, and a shallow clone only a part.
latest() {
	{ [ -e .git ] && git log --first-parent --no-show-signature --format=%ct 2>/dev/null || echo "$time"; } |
		awk '$1 >= max { max = $1; count = NR - 1 } END { print max, count }'
}

case ${1:-} in
"") echo "$number${commit:++$commit}" ;;
time) echo "$time" ;;
debian)
	read -r time count < <(latest)
	((count > 0)) || count='' # .r1 sorts above any commit's name
	echo "$number+$(date -u -d "@$time" +%Y%m%d.%H%M%S)${count:+.r$count}${commit:+.${commit//-/+}}"
	;;
*)
	echo "usage: packaging/version.sh [debian|time]" >&2
	exit 2
	;;
esac
