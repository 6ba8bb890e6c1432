#!/usr/bin/env bash
# Checks a model exhaustively: every run of the full model must hold, every guard taken out must be missed, and every
# goal must be reached. MODEL is lease (the default), absence, reclaim, pool, standby or standby_wait.
# MODEL.sh lists what to check of MODEL.pml.
#
#   spec/check.sh [MODEL]         everything; prints the tables that README.md and pool.md explain
#   spec/check.sh [MODEL] NAME    one run, guard or goal; prints the counter-example, if any
#
# Bounds: JOBS at a time (default 2), 3.5 GB of memory and LIMIT seconds of processor time each (default 240), and
# 20 minutes of that in all: 10 minutes on two processors of its own. Exact storage (COLLAPSE is lossless).
# OPTIMISE replaces the model's optimisation flag for gcc.
set -euo pipefail
cd "$(dirname "$0")"
protocol=lease
if [ -e "${1:-}.pml" ]; then
	protocol=$1
	shift
fi
model=$PWD/$protocol.pml
limit=${LIMIT:-240}
processorMax=1200

# MODEL.sh sets optimise, hashBits and stepLines (how the lines of a counter-example begin). It defines runs and guards,
# and may replace these four.
depthMax=100000
losses() { :; }
goals() { :; }
assertion() { :; }
. "./$protocol.sh"

trim() { sed -E 's/^[[:space:]]+//; s/[[:space:]]+$//'; }

# build DIR FLAGS CFLAGS
build() {
	(cd "$1" && spin $2 -a "$model" >spin.out 2>&1) || { cat "$1/spin.out" >&2; return 1; }
	gcc "${OPTIMISE:-$optimise}" -w -DSAFETY -DNOREDUCE -DCOLLAPSE -DMEMLIM=3500 -DVECTORSZ=1024 $3 -o "$1/pan" "$1/pan.c"
}

figure() { sed -nE "s/$2/\\1/p" "$1" | head -n 1; }

# job KIND NAME FLAGS WHERE WHAT: one line of a table, and its name in FAILED if it is not as it should be
job() {
	local kind=$1 name=$2 flags=$3 where=$4 what=$5 dir=$work/$1-$2 states seconds status=0
	case $kind in
	guard) flags="-D$name $flags" ;;
	loss) flags="-D$name -DLOST_ONLY $flags" ;;
	goal) flags="-DGOAL=$name $(runs | awk -F' *[|] *' -v run="$where" '$1 == run { print $2 }')" ;;
	esac
	mkdir -p "$dir"
	if [ "$kind" = run ]; then
		build "$dir" "$flags" "" || { echo "$name: does not compile" >>"$work/FAILED"; return 0; }
		(cd "$dir" && ulimit -t "$limit" && exec ./pan -E -m"$depthMax" -w"$hashBits" >out 2>&1) || status=$?
	else
		build "$dir" "$flags" -DBFS || { echo "$name: does not compile" >>"$work/FAILED"; return 0; }
		(cd "$dir" && ulimit -t "$limit" && exec ./pan -E -w"$hashBits" >out 2>&1) || status=$?
	fi
	states=$(figure "$dir/out" '^ *([0-9.e+]+) states, stored.*')
	seconds=$(figure "$dir/out" '.*elapsed time ([0-9.]+) seconds.*')
	local complete=yes trail=$dir/$protocol.pml.trail
	if [ $status -ne 0 ] || [ -z "$states" ] || grep -qE 'Search not completed|MEMLIM|max search depth too small|out of memory' "$dir/out"; then complete=no; fi
	if [ -e "$trail" ]; then
		local steps broken
		(cd "$dir" && spin -T -t $flags -k "$trail" "$model" >steps 2>&1) || true
		grep -E "^($stepLines|VIOLATED)" "$dir/steps" >"$dir/short" || true
		steps=$(grep -vc VIOLATED "$dir/short" || true)
		broken=$(sed -n 's/^VIOLATED: //p' "$dir/short" | head -n 1)
		[ -n "$broken" ] || broken=$(assertion "$(grep -m 1 'assertion violated' "$dir/out")")
		if [ "$kind" = goal ]; then
			printf '| %s | %s | %s | %s |\n' "$name" "$where" "$what" "$steps" >"$dir/row"
			grep -q '^REACHED' "$dir/steps" || echo "$name: the search stopped before the goal" >>"$work/FAILED"
		elif [ -z "$broken" ]; then
			echo "$name: the search stopped at an error that is no invariant" >>"$work/FAILED"
		elif [ "$kind" = loss ]; then
			printf '| `%s` | %s | %s |\n' "$name" "$steps" "$states" >"$dir/row"
			[ "$broken" = "$lost" ] || echo "$name: $broken is violated, not that $lost" >>"$work/FAILED"
		else
			printf '| `%s` | %s | %s | %s | %s | %s |\n' "$name" "$where" "$what" "$broken" "$steps" "$states" >"$dir/row"
		fi
		if [ "$kind" = run ]; then echo "$name: the full model is violated ($broken)" >>"$work/FAILED"; fi
	elif [ "$kind" = run ]; then
		printf '| %s | `%s` | %s | %s | %s |\n' "$name" "$flags" "$what" "$states" "$seconds" >"$dir/row"
		[ $complete = yes ] || echo "$name: not finished within $limit s and 3.5 GB" >>"$work/FAILED"
	elif [ "$kind" = goal ]; then
		echo "$name: the goal is not reached" >>"$work/FAILED"
	else
		printf '| `%s` | %s | %s | **none** | - | %s |\n' "$name" "$where" "$what" "$states" >"$dir/row"
		echo "$name: the guard is taken out and nothing is violated" >>"$work/FAILED"
	fi
	echo "$kind $name: ${states:-?} states, ${seconds:-?} s" >&2
}

list() {
	case $1 in
	run) runs | sed 's/|\([^|]*\)$/| - |\1/' ;;
	guard) guards ;;
	goal) goals | sed 's/|/| - |/' ;;
	loss) losses | sed 's/$/ | - | acknowledged writes/' ;;
	esac
}

# table KIND HEADING
table() {
	local name rest
	[ -n "$(list "$1")" ] || return 0
	printf '\n%s\n' "$2"
	sed -E 's/[^|]+/---/g' <<<"$2"
	while IFS='|' read -r name rest; do
		cat "$work/$1-$(echo "$name" | trim)/row" 2>/dev/null || true
	done < <(list "$1")
}

if [ "${1:-}" = --job ]; then
	work=$2
	IFS='|' read -r kind name flags where what <<<"$3"
	job "$kind" "$(echo "$name" | trim)" "$(echo "$flags" | trim)" "$(echo "$where" | trim)" "$(echo "$what" | trim)"
	exit 0
fi

for tool in spin gcc; do
	command -v $tool >/dev/null || { echo "spec/check.sh needs $tool; make spec installs it"; exit 1; }
done
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
only=${1:-}
all() {
	list run | sed 's/^/run|/'
	list guard | sed 's/^/guard|/'
	list loss | sed 's/^/loss|/'
	list goal | sed 's/^/goal|/'
}
if [ -n "$only" ]; then
	all | awk -F'|' -v n="$only" '{ gsub(/ /, "", $2) } $2 == n { found = 1 } END { exit !found }' || { echo "$protocol has no run, guard or goal $only"; exit 2; }
	all | awk -F'|' -v n="$only" '{ name = $2; gsub(/ /, "", name) } name == n' | while IFS= read -r line; do "$PWD/check.sh" "$protocol" --job "$work" "$line"; done
	cat "$work"/*/short "$work"/*/row 2>/dev/null || true
else
	all | tr '\n' '\0' | xargs -0 -n 1 -P "${JOBS:-2}" "$PWD/check.sh" "$protocol" --job "$work"
	table run '| run | sizes | what | states | seconds |'
	table guard '| guard taken out | where | what it guards | violated | steps | states |'
	table loss '| guard taken out | steps to the loss of an acknowledged write | states |'
	table goal '| goal | run | what | steps |'
	times >"$work/times"
	used=$(awk 'NR == 2 { gsub(/[ms]/, " "); print int($1 * 60 + $2 + $3 * 60 + $4) }' "$work/times")
	echo
	echo "$used s of processor time, of $processorMax allowed"
	[ "$used" -le $processorMax ] || echo "all: $used s of processor time, more than $processorMax" >>"$work/FAILED"
fi
if [ -s "$work/FAILED" ]; then
	echo
	echo "FAILED:"
	cat "$work/FAILED"
	exit 1
fi
