package space

import (
	"math/rand/v2"
	"testing"
)

// some returns a number up to most, and often a small one or 0.
func some(r *rand.Rand, most uint64) uint64 { return r.Uint64N(most+1) >> (r.UintN(4) * r.UintN(12)) }

func randomCluster(r *rand.Rand) Cluster {
	capacity := 512 + some(r, 1<<24)
	a := Cluster{Store: Store{Capacity: capacity, Used: capacity - some(r, capacity)}}
	if r.IntN(8) == 0 {
		return a
	}
	vacant, zeros := some(r, 1<<20)*pieceBlocks, some(r, 1<<24)
	a.Pool = Pool{Enabled: true, Writable: r.IntN(8) > 0, Freeing: some(r, 1<<12)}
	a.Pool.Used = zeros + a.Pool.Freeing + some(r, 1<<26)
	a.Pool.Released = some(r, a.Pool.Freeing)
	if a.Pool.Writable {
		a.Pool.Available = less(vacant, zeros)
		a.Pool.Promised = min(vacant, zeros)
		a.Pool.Owed = less(zeros, vacant)
		a.Pool.Shared = some(r, vacant) * r.Uint64N(2)
	}
	return a
}

func TestDFAdmissionAndFullAgree(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	decisions, parts := map[Decision]bool{}, map[Part]bool{}
	for range 300_000 {
		a, moving := randomCluster(r), r.IntN(2) == 0
		d := Demand{Kind: Kind(r.IntN(int(Kinds))), Blocks: 1 + some(r, WriteBlocksMax-1)}
		df := a.DF()
		if d.Kind == Allocation {
			d.Blocks = max(1, df.Available+r.Uint64N(2))
		}
		decision, credit := a.Decide(d, moving)
		decisions[decision] = true
		parts[a.Full()] = true
		fails, ordinary := decision == Blocked || decision == Refuse, d.Kind == Write || d.Kind == Allocation
		never := func(broken bool, what string) {
			if broken {
				t.Fatalf("%s: %+v, %+v, %+v, moving %t: decision %d, credit %d", what, a, df, d, moving, decision, credit)
			}
		}
		never(df.Available > df.Free || df.Free > df.Size, "df is out of order")
		never(ordinary && decision == Admit && d.Blocks+credit > df.Available, "admitted beyond df")
		never(d.Kind != Keep && fails && d.Blocks <= df.Available, "refused within df")
		never(ordinary && fails && d.Blocks <= a.scarce() && a.Full() == None, "refused, but nothing is full")
		never(a.Full() != None && df.Available >= WriteBlocksMax, "full, but df shows room")
		never(d.Kind == FirstWrite && fails && a.Pool.TakesFirstWrites(), "a first write is refused")
		never(decision == Wait && !moving && a.Pool.Freeing == 0, "waits for nothing")
		never(d.Kind == Keep && a.Pool.Enabled && decision == Admit && d.Blocks > a.Store.LargeFileRoom(), "kept above the limit")
	}
	if len(decisions) != 4 || len(parts) != 4 {
		t.Errorf("saw only the decisions %v and the parts %v", decisions, parts)
	}
}

func TestMoveLeavesDFAsItIs(t *testing.T) {
	before := Cluster{Store{Capacity: 1000, Used: 700}, Pool{Enabled: true, Writable: true, Available: 640}}
	after := Cluster{Store{Capacity: 1000, Used: 636}, Pool{Enabled: true, Writable: true, Available: 576, Used: 64}}
	if want := (DF{Size: 1640, Free: 940, Available: 740}); before.DF() != want || after.DF() != want {
		t.Errorf("df went from %+v to %+v, want %+v", before.DF(), after.DF(), want)
	}
}
