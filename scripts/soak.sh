#!/usr/bin/env bash
# The long forms of the tests: scripts/soak.sh GO MINUTES WORLDS [only]
# One after the other, each for its part of the time (in hundredths), if that is enough to begin; those of tests/partition WORLDS times side by side, and with `only` nothing else.
# What fails does not end the run, but is named at its end, after the figures. Counts add up in out/soak-results.json, from where the next run goes on; logs are kept in out/soak-logs.
set -euo pipefail
cd "$(dirname "$0")/.."
go=$1 minutes=$2 worlds=$3 only=${4:-} all=100
forms='tests/partition TestNemesis 6
tests/partition TestPauses 6
tests/partition TestLossyDisksAtRandom 4
tests/partition TestFailover 24
tests/partition TestPool 2
tests/partition TestWeather 4
tests/partition TestEncryptedPowerLoss 2
tests/partition TestEncryptedDisks 2
tests/sim TestSimulation 4
tests/sim TestTripSimulation 1
tests/sim TestPoolSimulation 2
tests/sim TestParitySimulation 2
tests/coherence TestPool 1
tests/enumerate TestWrites 2
tests/enumerate TestRecords 2
tests/enumerate TestParityCrashes 1
tests/enumerate TestParityDiskErrors 1
tests/coherence TestMounts 5
tests/coherence TestManyMounts 3
tests/coherence TestRaces 1
tests/watch TestEventsAsOnExt4Further 1
tests/coherence TestPausedMountWithoutCut 1
tests/conformance TestLargeDirectory 3
tests/conformance TestThinMount 2
tests/crash TestStartWithLongLog 1
tests/crash TestKillEverything 1
tests/rot TestFlippedBlocks 1
tests/hostile TestDeadAndSharing 2
tests/hostile TestPausedAndSharing 2
tests/accounts TestRandomRequests 2
tests/thin TestStopServingNodes 4
blockstore/raftstore TestEverySite 1
blockstore/raftstore TestPowerLoss 1
fs TestMixed 1
fs TestMixedCrash 1
fs TestStripes 1' # and the fuzz targets 7; the rest is for starts and for what takes longer
[ -z "$only" ] || forms=$(grep partition <<<"$forms") all=54

PATH=$(dirname "$go"):$PATH # tests run the go command, too
bin=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; rm -rf "$bin"' EXIT
export PATH DFS_BINARY=$bin/dfs DFS_LOGS=${DFS_LOGS:-$PWD/out/soak-logs} DFS_SOAK_RESULTS=${DFS_SOAK_RESULTS:-$PWD/out/soak-results.json}
export DFS_SOAK_MINUTES DFS_SOAK_WORLDS
mkdir -p "$DFS_LOGS"
"$go" build -o "$DFS_BINARY" ./cmd/dfs
"$go" test -c -o "$bin/" $(sed 's,^,./,; s, .*,,' <<<"$forms" | sort -u)

{ # which bash reads as a whole: this file may change in a run of hours
	failed=()
	while read -r package test part; do
		[ $((minutes * 10 * part / all)) -ge 1 ] || continue # a tenth of a minute: too short to begin with less
		read -r DFS_SOAK_MINUTES limit < <(awk "BEGIN { m = $minutes * $part / $all; print m, int(m * 3) + 10 }")
		[ "$package" = tests/partition ] && DFS_SOAK_WORLDS=$worlds || DFS_SOAK_WORLDS=1
		echo "$(date +%T) $package $test, $DFS_SOAK_MINUTES minutes"
		running=()
		for ((i = 1; i <= DFS_SOAK_WORLDS; i++)); do
			log=$DFS_LOGS/$(date +%m%d-%H%M%S)-$test-$i.log
			(cd "$package" && exec "$bin/${package##*/}.test" -test.v -test.timeout "${limit}m" -test.run "^$test\$") >"$log" 2>&1 </dev/null &
			running+=("$! $log")
		done
		for world in "${running[@]}"; do
			read -r pid log <<<"$world"
			wait "$pid" || failed+=("$package $test: $log")
			sed -n "s/^.*figures: /$test: /p" "$log" >>"$bin/figures"
		done
	done <<<"$forms"
	if [ -z "$only" ]; then
		echo "$(date +%T) fuzz targets"
		scripts/fuzz.sh "$go" $((1 + minutes / 15)) "$minutes" >"$DFS_LOGS/fuzz.log" 2>&1 || failed+=("fuzz targets: $DFS_LOGS/fuzz.log")
	fi

	printf '\nThis run:\n%s\n\nAll runs, %s:\n%s\n' "$(cat "$bin/figures")" "$DFS_SOAK_RESULTS" "$(cat "$DFS_SOAK_RESULTS")"
	[ ${#failed[@]} = 0 ] || printf 'FAILED %s\n' "${failed[@]}"
	exit $((${#failed[@]} > 0))
}
