#!/usr/bin/env bash
# Checks that the simulation catches a violation of each of the pool's rules 1 to 5, and of its parity rules p1 to p5:
# scripts/plant.sh [RULE...]
# The defects go into copies of the sources, through go's -overlay. One binary has them all, and DFS_PLANTED picks one.
set -euo pipefail
cd "$(dirname "$0")/.."
rules=${*:-1 2 3 4 5 p1 p2 p3 p4 p5} seeds=12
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
	'if id, ok := k.disk.CopyID(part); ok && planted == "4" { return k.disk.Discard(ctx, part, id) }; @'

# 5. A reader takes the blocks that a copy cannot supply for zeros.
plant internal/pool/poolrpc/batch.go 'r.refused = r.refused || ' \
	'if planted == "5" && r.whole == nil && lacks(refusal) { for _, b := range r.Blocks { clear(b) }; r.Mask = 0 }; @'

# p1. The node that cuts a stripe acknowledges the Put before the other shards have synced.
plant internal/pool/poolrpc/served_put.go 'err = onward[i].verdict(ctx)' \
	'if planted == "p1" && q.typ == frameStripe { go onward[i].verdict(ctx); continue }; @'

# p2. The encoder gets one bit of some slots wrong, and stores that parity without the test decode.
plant internal/pool/stripe/stripe.go 'to.SetParitySums(to.Row)' \
	'if planted == "p2" && whole.Slot%16 == 15 { rows[size-1] ^= 1; to.SetParitySums(to.Row); continue }; @'

# p3. A reader decodes as if the blocks outside its pointer's mask were absent.
plant internal/pool/poolrpc/rowread.go 'r.head = head' \
	'if planted == "p3" && r.whole == nil { narrow := *head; narrow.Mask &= r.Mask; head = &narrow }; @'

# p4. An order to discard one shard deletes all of the disk's shards of that segment.
plant internal/node/storage/check.go 'if err := k.disk.Discard(ctx, o.part, o.id)' 'for other := range k.disk.Copies() {
	if id, _ := k.disk.CopyID(other); planted == "p4" && other.Segment == o.part.Segment && other != o.part {
		k.disk.Discard(ctx, other, id)
	}
}
@'

# p5. The leader and the table remove a layout while the other one has pending shards.
plant internal/node/poolleader/healing/convert.go 'spare := p.spare(goal, p.isReliable)' \
	'@; if planted == "p5" { spare = p.spare(goal, p.stays) }'
plant internal/pool/table/changes_layouts.go 'other.Complete()' '(@ || planted == "p5")'

replacements=$(find "$work/src" -type f -printf '"%P": "%p",')
echo "{\"Replace\": {${replacements%,}}}" >"$work/overlay.json"
"${GO:-go}" test -vet=off -overlay "$work/overlay.json" -c -o "$work/sim" ./tests/sim

missed=0
for rule in $rules; do
	case $rule in
	p*) test=TestParitySimulation name="parity rule ${rule#p}" ;;
	*) test=TestPoolSimulation name="rule $rule" ;;
	esac
	for ((seed = 1; seed <= seeds; seed++)); do
		if ! DFS_PLANTED=$rule DFS_SIM_SEED=$seed "$work/sim" -test.run "^$test\$" >"$work/log" 2>&1 &&
			found=$(grep -m1 -o "VIOLATION $name: .*" "$work/log"); then
			echo "caught by seed $seed: ${found#VIOLATION }"
			continue 2
		fi
	done
	echo "MISSED by $seeds seeds: $name"
	missed=1
done
exit $missed
