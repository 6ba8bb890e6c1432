#!/usr/bin/env bash
# Prints the version of this source tree, from git or from the stamp that `git archive` leaves.
#
#   packaging/version.sh          as `dfs version` shows it: v1.2.0, v1.2.0-3-gabc1234 or abc1234, and -dirty
#   packaging/version.sh debian   for the package; a later commit has a higher version
#   packaging/version.sh time     the commit's time in seconds since 1970
set -euo pipefail
cd "$(dirname "$0")/.."

# Without the test for .git, an archive unpacked inside another repository would get that repository's version.
if [ -e .git ] && version=$(git describe --tags --match 'v[0-9]*' --always --dirty 2>/dev/null); then
	time=$(git log -1 --no-show-signature --format=%ct)
elif read -r _ time commit tag <internal/base/version/buildinfo/archive.txt && [[ $time =~ ^[0-9]+$ ]]; then
	version=${tag:-$commit}
else
	version=unknown time=$(date +%s)
fi

case ${1:-} in
"") echo "$version" ;;
time) echo "$time" ;;
debian)
	if [[ $version = v* ]]; then
		sed -E 's/^v//; s/-(alpha|beta|rc)/~\1/; s/-/+/g' <<<"$version"
	else
		echo "0~git$(date -u -d "@$time" +%Y%m%d.%H%M%S).${version//-/+}"
	fi
	;;
*)
	echo "usage: packaging/version.sh [debian|time]" >&2
	exit 2
	;;
esac
