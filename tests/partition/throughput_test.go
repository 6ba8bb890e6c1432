package partition

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/soak"
)

const (
	figuresTake  = 8 * time.Minute // at about 100 MiB/s; what a run has beyond that, a node is away for
	figureRounds = 5
	pieceBytes   = 64 << 20
	keptBytes    = 4 << 30 // of the file that is overwritten while a node is away
	awayMost     = 10 * time.Minute
	backMost     = 10 * time.Minute // is where it is given up that the node catches up
)

// figures measures what is promised of throughput, on nodes with the usual settings. What is compared is measured in turns.
func figures(t *testing.T) {
	t.Helper()
	w := &world{t: t, net: harness.NewNetwork(t, 1), tally: soak.Open(t)}
	w.c = harness.Start(t, harness.Options{TLS: true, Network: w.net})
	w.c.WaitReady()
	w.mounts = append(w.mounts, w.c.Mount())
	w.nodeGone()
	w.nodeBack()
	w.finish()
}

// written writes a file, fsyncs it and removes it, and tells at which rate (MiB/s).
func (w *world) written(size int64) float64 {
	w.t.Helper()
	w.values.Add(1)
	name := fmt.Sprint("piece-", w.values.Load())
	begun := time.Now()
	harness.WriteRandom(w.t, w.mounts[0].Path(name), name, 1, size)
	must(w.t, os.Remove(w.mounts[0].Path(name)))
	w.mounts[0].Sync()
	return float64(size) / time.Since(begun).Seconds() / (1 << 20)
}

// nodeGone writes with three nodes and with two, one of them dead or cut off.
func (w *world) nodeGone() {
	w.t.Helper()
	w.written(4 * pieceBytes)
	var parts []float64
	for i := range figureRounds {
		before := w.written(4 * pieceBytes)
		gone, how := w.c.Followers()[i%2], "dead"
		if i%2 == 0 {
			gone.Kill()
		} else {
			how = "cut off"
			w.net.Cut([]*harness.Host{gone.Host}, append(w.hostsBut(gone), w.mountHosts()...))
		}
		after := w.written(4 * pieceBytes)
		w.net.Heal()
		w.up()
		w.c.WaitReady()
		w.t.Logf("%.0f MiB/s with three nodes, %.0f MiB/s with one of them %s: %.0f%%", before, after, how, after/before*100)
		parts = append(parts, after/before)
	}
	w.promise("throughput with one node of three gone (% of before)", parts)
}

// nodeBack overwrites a large file for minutes while a node is away, and goes on while that node catches up: that must not slow writers down much.
// It is compared with three nodes before and after: over so many minutes the disk of a virtual machine does not keep its speed.
func (w *world) nodeBack() {
	w.t.Helper()
	f, err := os.Create(w.mounts[0].Path("kept"))
	must(w.t, err)
	defer f.Close()
	var written int64
	pieces := func(enough func(count int) bool) (rates []float64) {
		for !enough(len(rates)) {
			begun := time.Now()
			data := bytes.Repeat(filled(w.values.Add(1)), 1<<20/blockSize)
			for end := written + pieceBytes; written < end; written += int64(len(data)) {
				_, err := f.WriteAt(data, written%keptBytes)
				must(w.t, err)
			}
			must(w.t, f.Sync())
			rates = append(rates, pieceBytes/time.Since(begun).Seconds()/(1<<20))
		}
		return rates
	}
	all := func(count int) bool { return count == keptBytes/pieceBytes }
	pieces(all)
	first := pieces(all)

	back, away := w.c.Followers()[0], time.Now()
	back.Kill()
	before := written
	awayFor := min(soak.Time()-figuresTake, awayMost)
	without := pieces(func(int) bool { return written-before >= keptBytes && time.Since(away) > awayFor })
	missed, gone := written-before, time.Since(away)
	back.Start()
	returned, caughtUp := time.Now(), make(chan uint64, 1)
	go func() { caughtUp <- w.awaitCatchUp(back) }() // beside the writer, who must leave the copy no gaps
	during := pieces(func(count int) bool { return count > 0 && len(caughtUp) > 0 })
	took, copied := time.Since(returned), <-caughtUp
	w.c.WaitReady()
	last := pieces(all)
	w.t.Logf("MiB/s of each GiB: before %.0f, while away %.0f, while it catches up %.0f, after %.0f", perGiB(first), perGiB(without), perGiB(during), perGiB(last))
	soak.Figures(w.t, "a node missed %d MiB in %v, and copied %d MiB in %v; %.0f MiB/s with three nodes before, %.0f MiB/s meanwhile, %.0f MiB/s after",
		missed>>20, gone.Round(time.Second), copied>>20, took.Round(time.Millisecond), mean(first), mean(during), mean(last))
	if took > backMost {
		w.t.Errorf("the node has not caught up after %v of writing", backMost)
	}
	if copied < keptBytes/2 { // all of the file is other than before, and the log is long cut
		w.t.Errorf("a node that missed a change of %d MiB has copied %d MiB of them after %v", keptBytes>>20, copied>>20, took)
	}
	w.promise("throughput while a node catches up (% of before)", []float64{mean(during) / mean(slices.Concat(first, last))})
}

// awaitCatchUp returns when a node has applied what the others had a second before, or after backMost, and tells the bytes of its longest copy.
func (w *world) awaitCatchUp(back *harness.Node) (copied uint64) {
	var others uint64
	for end := time.Now().Add(backMost); time.Now().Before(end) && w.t.Context().Err() == nil; time.Sleep(time.Second) {
		s := w.c.StatusOf(back)
		copied = max(copied, s.Details.CatchUp.Bytes)
		if !s.Details.Ready {
			others = 0
			continue
		}
		if others > 0 && s.Applied >= others {
			break
		}
		for _, n := range w.c.Nodes {
			others = max(others, w.c.StatusOf(n).Applied)
		}
	}
	return copied
}

// promise holds the median of what was left of throughput to 80%.
func (w *world) promise(what string, parts []float64) {
	w.t.Helper()
	slices.Sort(parts)
	median := parts[len(parts)/2]
	soak.Figures(w.t, "%s: %.0f in the middle, from %.0f to %.0f", what, median*100, parts[0]*100, parts[len(parts)-1]*100)
	w.tally.Least(what, int64(median*100))
	if median < 0.8 {
		w.t.Errorf("%s: %.0f", what, median*100)
	}
}

// mean is that of rates of pieces of one size.
func mean(rates []float64) float64 {
	var sum float64
	for _, r := range rates {
		sum += 1 / r
	}
	return float64(len(rates)) / sum
}

// perGiB joins the rates of pieces.
func perGiB(rates []float64) (means []float64) {
	for some := range slices.Chunk(rates, 1<<30/pieceBytes) {
		means = append(means, mean(some))
	}
	return means
}

func (w *world) hostsBut(n *harness.Node) (list []*harness.Host) {
	for _, other := range w.c.Nodes {
		if other != n {
			list = append(list, other.Host)
		}
	}
	return list
}
