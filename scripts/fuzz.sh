#!/usr/bin/env bash
# Every fuzz target for so many seconds, or some that are drawn: scripts/fuzz.sh GO SECONDS [TARGETS]
# An input that breaks one stays under testdata/fuzz of its package, where every go test plays it again.
set -euo pipefail
cd "$(dirname "$0")/.."
go=$1 seconds=$2 failed=0
# Go before 1.27 sometimes reports the end of -fuzztime as a failure, with this line alone (golang/go#75804).
time_over=$'s)\n    context deadline exceeded\nFAIL\n'
# By default Go spends up to a minute on shrinking each input that finds new coverage, and fuzzes nothing meanwhile.
flags=(-run '^$' -fuzztime "${seconds}s" -fuzzminimizetime 200x)
while IFS=: read -r file line; do
	target=${line#func } target=${target%%(*}
	echo "fuzzing $target in ${file%/*}"
	if out=$("$go" test "${flags[@]}" -fuzz "^$target\$" "${file%/*}" 2>&1); then
		tail -n 1 <<<"$out"
	elif [[ $out == *"$time_over"* ]]; then
		echo "ok: nothing was found when the time was over"
	else
		echo "$out"
		failed=1
	fi
done < <(grep -r --include='*_test.go' '^func Fuzz' . | shuf -n "${3:-1000}")
exit $failed
