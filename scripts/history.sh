#!/usr/bin/env bash
# Fails, and says what to do, unless git has the commits of all releases. Lint and the long tests read them.
set -euo pipefail
cd "$(dirname "$0")/.."

if [ ! -e .git ]; then
	echo "lint and the long tests need git history, which a source archive lacks: run them in a git clone. make test needs none" >&2
	exit 1
fi
git rev-parse --git-dir >/dev/null # git explains a clone that it refuses to read
for commit in $(grep -oE '[0-9a-f]{40}' tests/harness/release.go); do
	if ! git cat-file -e "$commit" 2>/dev/null; then
		echo "lint and the long tests need the release ${commit:0:7}, which this clone lacks: run git fetch --unshallow" >&2
		exit 1
	fi
done
