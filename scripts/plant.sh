#!/usr/bin/env bash
# Plants defects in the product, and checks that a short test catches each of them. Every run of CI has all short tests.
#
#   scripts/plant.sh [NAME...]                each plant's test must pass without the plant, and fail with it
#   scripts/plant.sh --simulation [NAME...]   the simulation must report the pool's plants, within 12 seeds each
#   scripts/plant.sh --anchors                only checks that the plants still fit the sources; compiles nothing
#   scripts/plant.sh --list                   prints each plant's name, package and test
#
# The plants are in scripts/plants/*.sh, as calls of the functions plant, edit and violates below. They go into copies of
# the sources, through go's -overlay. One build has them all, and DFS_PLANTED picks one. GO names the go command.
#
# The exit status is 1 if a plant was missed, and 2 if the plants could not be tried.
set -euo pipefail
cd "$(dirname "$0")/.."
test_timeout=60s simulation_seeds=12
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The tests' seeds are fixed, and they leave nothing behind, even after a panic.
unset "${!DFS_@}"
export DFS_TIER=short TMPDIR=$work

names=()
declare -A package_of test_of simulation_of violation_of
outdated=0

# die MESSAGE... ends the script before any verdict.
die() {
	echo "$0: $*" >&2
	exit 2
}

# misfit MESSAGE reports that the current plant no longer fits the sources.
misfit() {
	echo "$plants_file: update the plant $current: $1" >&2
	outdated=1
}

# plant NAME PACKAGE TEST begins a plant. TEST is the top-level test in the directory PACKAGE that must catch it.
plant() {
	current=$1
	[ -z "${test_of[$1]-}" ] || die "two plants have the name $1"
	names+=("$1")
	package_of[$1]=$2
	test_of[$1]=$3
	case $(grep -hs -A1 "^func $3(" "$2"/*_test.go) in
	'') misfit "$2 has no test $3" ;;
	*tier.Long*) misfit "$3 is a long test, but only the short ones are sure to run in CI" ;;
	esac
}

# edit FILE ANCHOR NEW replaces the text ANCHOR, which FILE must have exactly once.
# In NEW, @ stands for ANCHOR, and PLANTED for the condition that the current plant is picked.
edit() {
	local file=$1 anchor=$2 new=$3 copy=$work/src/$1 text
	if [ ! -e "$file" ]; then
		misfit "$file no longer exists"
		return
	fi
	if [ ! -e "$copy" ]; then
		mkdir -p "${copy%/*}"
		cat "$file" >"$copy"
		printf '%s\nimport "os"\nvar planted = os.Getenv("DFS_PLANTED")\n' "$(grep -m1 '^package ' "$file")" \
			>"${copy%/*}/planted.go"
	fi
	text=$(<"$copy")
	case $text in
	*"$anchor"*"$anchor"*) misfit "$file has this text more than once: $anchor" ;;
	*"$anchor"*)
		new=${new//PLANTED/"(planted == \"$current\")"}
		new=${new//@/"$anchor"}
		printf '%s\n' "${text/"$anchor"/"$new"}" >"$copy"
		;;
	*) misfit "$file no longer has this text: $anchor" ;;
	esac
}

# violates TEST RULE says that TEST in tests/sim reports the current plant as a violation of RULE.
violates() {
	simulation_of[$current]=$1
	violation_of[$current]=$2
}

# build PACKAGE... compiles the tests of these directories, with all plants.
build() {
	local replacements
	replacements=$(find "$work/src" -type f -printf '"%P": "%p",')
	echo "{\"Replace\": {${replacements%,}}}" >"$work/overlay.json"
	"${GO:-go}" test -vet=off -ldflags=-w -overlay "$work/overlay.json" -c -o "$work/bin/" "${@/#/./}" ||
		die "the tests do not compile with the plants"
}

# run_test PACKAGE TEST PLANT [FLAG...] runs one test, with its output in $work/log. PLANT may be empty.
run_test() {
	(cd "$1" && DFS_PLANTED=$3 "$work/bin/${1##*/}.test" -test.v -test.run "^$2\$" "${@:4}") >"$work/log" 2>&1
}

# check_unplanted PACKAGE TEST ends the script unless the test passes without a plant, in the short run.
check_unplanted() {
	if run_test "$1" "$2" "" -test.timeout $test_timeout && grep -q "^--- PASS: $2 " "$work/log"; then
		return
	fi
	tail -n 30 "$work/log" >&2
	die "$2 in $1 fails or is skipped without a plant, so it cannot show that a plant is caught"
}

# try_test NAME prints the verdict of a plant's test, and succeeds if the test has caught the plant.
try_test() {
	local package=${package_of[$1]} test=${test_of[$1]} verdict=caught note
	if run_test "$package" "$test" "$1" -test.timeout $test_timeout -test.failfast; then
		verdict=MISSED
		note=" (the test passed)"
	elif grep -q "^--- FAIL: $test " "$work/log"; then
		note=""
	elif grep -q '^panic: test timed out' "$work/log"; then
		note=" (only by a time-out after $test_timeout)"
	elif grep -q '^panic: ' "$work/log"; then
		note=" (only by a panic)"
	else
		verdict=MISSED
		note=" (ended without a verdict: $(tail -n 1 "$work/log"))"
	fi
	printf '%s  %-32s %s %s%s\n' $verdict "$1" "$package" "$test" "$note"
	[ $verdict = caught ]
}

# try_simulation NAME prints the simulation's verdict on a plant, and succeeds if a seed has caught the plant.
try_simulation() {
	local seed found
	for ((seed = 1; seed <= simulation_seeds; seed++)); do
		# The simulations may belong to the long run.
		if ! DFS_TIER='' DFS_SIM_SEED=$seed run_test tests/sim "${simulation_of[$1]}" "$1" -test.timeout 10m &&
			found=$(grep -m1 -o "VIOLATION ${violation_of[$1]}: .*" "$work/log"); then
			printf 'caught  %-32s seed %d: %s\n' "$1" $seed "${found#VIOLATION }"
			return 0
		fi
	done
	printf 'MISSED  %-32s by %d seeds\n' "$1" $simulation_seeds
	return 1
}

# try_all FUNCTION NAME... calls FUNCTION for each plant, prints the count, and succeeds if all were caught.
try_all() {
	local try=$1 caught=0 name
	shift
	for name; do
		if "$try" "$name"; then
			caught=$((caught + 1))
		fi
	done
	echo "caught $caught of $# plants"
	[ $caught = $# ]
}

# by_tests NAME... tries these plants, or else all, against their tests.
by_tests() {
	local name package test packages
	[ $# -gt 0 ] || set -- "${names[@]}"
	for name; do
		echo "${package_of[$name]} ${test_of[$name]}"
	done | sort -u >"$work/tests"
	mapfile -t packages < <(cut -d' ' -f1 "$work/tests" | sort -u)
	build "${packages[@]}"
	while read -r package test; do
		check_unplanted "$package" "$test" </dev/null
	done <"$work/tests"
	try_all try_test "$@"
}

# by_simulation NAME... tries these plants, or else all that violate a rule of the pool, against the simulation.
by_simulation() {
	local name
	for name; do
		[ -n "${simulation_of[$name]-}" ] || die "the simulation does not check the plant $name"
	done
	if [ $# = 0 ]; then
		for name in "${names[@]}"; do
			[ -z "${simulation_of[$name]-}" ] || set -- "$@" "$name"
		done
	fi
	build tests/sim
	try_all try_simulation "$@"
}

for plants_file in scripts/plants/*.sh; do
	# shellcheck source=/dev/null
	source "$plants_file"
done
[ $outdated = 0 ] || exit 2

mode=
if [[ ${1-} == -* ]]; then
	mode=$1
	shift
fi
for name; do
	[[ -n $name && -n ${test_of[$name]-} ]] || die "no plant has the name '$name'; --list prints the names"
done
case $mode in
'') by_tests "$@" ;;
--simulation) by_simulation "$@" ;;
--anchors) echo "all ${#names[@]} plants fit the sources" ;;
--list)
	for name in "${names[@]}"; do
		printf '%-32s %s %s\n' "$name" "${package_of[$name]}" "${test_of[$name]}"
	done
	;;
*) die "usage: $0 [--simulation] [NAME...] | --anchors | --list" ;;
esac
