#!/usr/bin/env bash
# The static checks of both modules: scripts/lint.sh GO
# gofmt, the anchors of the plants, golangci-lint (pinned in lint/go.mod; it includes go vet and go fix), go vet of
# cmd/dfs for arm64, and the JavaScript (scripts/lint-js.sh). make test-arm64 vets the packages that it tests.
set -euo pipefail
cd "$(dirname "$0")/.."
go=$1
release=0978fdd # tests/harness names it too
scripts/history.sh
source scripts/goenv.sh
export GOGC=${GOGC:-200} # the linter runs faster with fewer garbage collections
scripts/gofmt.sh "$go"
scripts/plant.sh --anchors
golangci=$("$go" tool -n -modfile=lint/go.mod golangci-lint)
failed=0
scripts/lint-js.sh || failed=1
check_only=-gcflags='all=-l -dwarf=false' # no inlining or debug information; make test-arm64 reuses these packages

# without_old_code passes findings on, and fails if there is one. It drops what go fix would change in the release's files.
# The release's tests leave errors unchecked, so it also drops what errcheck finds in their unchanged lines.
without_old_code() {
	awk -F: '
		FILENAME != "-" {
			if (/^\+\+\+ /) file = substr($0, 5)
			if (/^@@ /) {
				split($0, hunk, " ")
				count = split(substr(hunk[3], 2), added, ",") == 1 ? 1 : added[2]
				for (i = 0; i < count; i++) changed[file, added[1] + i] = 1
			}
			if (/^tracked /) tracked[substr($0, 9)] = 1
			if (/^added /) added_file[substr($0, 7)] = 1
			next
		}
		/ \(errcheck\)$/ && $1 ~ /_test\.go$/ && $1 in tracked && !(($1, $2) in changed) { next }
		/ \(modernize\)$/ && $1 in tracked && !($1 in added_file) { next }
		{ print; found = 1 }
		END { exit found }
	' <(git diff --no-ext-diff --no-color --no-prefix -U0 -M $release -- '*_test.go' && git ls-files | sed 's/^/tracked /' &&
		git diff -M -l0 --diff-filter=A --name-only $release -- '*.go' | sed 's/^/added /') -
}

for module in . bench; do
	(cd $module && "$golangci" run --allow-serial-runners --show-stats=false --issues-exit-code=0 --uniq-by-line=false \
		--output.text.path=stdout --output.text.print-issued-lines=false ./...) | without_old_code || failed=1
done
GOARCH=arm64 "$go" vet "$check_only" ./cmd/dfs || failed=1 # which compiles all that it imports
[ $failed = 0 ] || exit 1
echo "lint: no findings"
