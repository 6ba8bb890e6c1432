#!/usr/bin/env bash
# Checks that the simulation catches a violation of each of the pool's rules 1 to 5: scripts/plant.sh [RULE...]
# The defects go into copies of the sources, through go's -overlay. One binary has them all, and DFS_PLANTED picks one.
set -euo pipefail
cd "$(dirname "$0")/.."
rules=${*:-1 2 3 4 5} seeds=12
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# plant FILE OLD NEW replaces the first OLD. In NEW, @ stands for OLD.
plant() {
	local copy=$work/src/$1 text
	mkdir -p "${copy%/*}"
	[ -e "$copy" ] || cp "$1" "$copy"
	text=$(<"$copy")
	[[ $text == *"$2"* ]] || { echo "update $0: $1 no longer has: $2" >&2; exit 2; }
	printf '%s\n' "${text/"$2"/"${3/@/"$2"}"}" >"$copy"
	printf '%s\nimport "os"\nvar planted = os.Getenv("DFS_PLANTED")\n' "$(grep -m1 '^package ' "$1")" \
		>"${copy%/*}/planted.go"
}

# 1. A node acknowledges a Put without a sync.
plant internal/node/storage/serve.go 'return k.disk.Sync(' 'if planted == "1" { return nil }; @'

# 2. The mover abandons some moves and reuses their slots, and a disk accepts other bytes.
plant fs/internal/mover/move.go 'err := m.adopt(ctx, moves, run)' \
	'if planted == "2" && run.Ref(0).Slot%4 == 3 && m.moved.Add(1)%2 == 0 { run.GiveBack(); return nil }; @'
plant internal/pool/grants/grants.go '// Ref returns' 'func (r Run) GiveBack() {
	r.stock.mu.Lock()
	if r.stock.current == r.grant && r.grant.First+r.grant.used == r.first+r.Count { r.grant.used -= r.Count }
	r.stock.mu.Unlock()
}
@'
plant internal/pool/disk/write.go 'case c.damaged.Has(s.Slot)' '@, planted == "2"'

# 3. The collector ignores the snapshots.
plant internal/node/poolleader/collector/collector.go 'var held []slot.Info' 'if planted == "3" { break }; @'

# 4. A node takes the table's changes for the whole table, and deletes the copies that are not listed.
plant internal/node/storage/report.go 'whole := ' '@planted == "4" && r.rounds%50 == 49 || '
plant internal/node/storage/check.go 'return k.checkUnlisted(' \
	'if id, ok := k.disk.CopyID(segment); ok && planted == "4" { return k.disk.Discard(ctx, segment, id) }; @'

# 5. A reader takes the blocks that a copy cannot supply for zeros.
plant internal/pool/poolrpc/batch.go 'case errors.Is(refusal, errors.KindCorrupt):' \
	'case planted == "5" && r.whole == nil && lacks(refusal): for _, b := range r.Blocks { clear(b) }; r.Mask = 0
	@'

replacements=$(find "$work/src" -type f -printf '"%P": "%p",')
echo "{\"Replace\": {${replacements%,}}}" >"$work/overlay.json"
"${GO:-go}" test -vet=off -overlay "$work/overlay.json" -c -o "$work/sim" ./tests/sim

missed=0
for rule in $rules; do
	for ((seed = 1; seed <= seeds; seed++)); do
		if ! DFS_PLANTED=$rule DFS_SIM_SEED=$seed "$work/sim" -test.run '^TestPoolSimulation$' >"$work/log" 2>&1 &&
			found=$(grep -m1 -o "VIOLATION rule $rule: .*" "$work/log"); then
			echo "caught by seed $seed: ${found#VIOLATION }"
			continue 2
		fi
	done
	echo "MISSED by $seeds seeds: rule $rule"
	missed=1
done
exit $missed
