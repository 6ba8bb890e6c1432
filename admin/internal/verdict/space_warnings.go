package verdict

import (
	"fmt"
	"slices"
	"time"

	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/space"
	"dfs/pool/table"
	"dfs/wal"
)

// warnings is silent about what the shortages report.
func (s spaceView) warnings(shortages []Warning, survives *int) []Warning {
	warnings := s.blockedDrain()
	if !slices.ContainsFunc(shortages, func(w Warning) bool { return w.Kind == ShortSnapshots }) {
		warnings = append(warnings, s.heldWarnings()...)
	}
	if len(shortages) > 0 {
		return warnings
	}
	return slices.Concat(warnings, s.filling(), s.outage(survives), s.runningOut())
}

func (s spaceView) blockedDrain() []Warning {
	p := s.pool
	if !p.isKnown() || p.Work.Blocked == "" || p.Safety.DegradedSegments > 0 { // with missing copies, healing is blocked
		return nil
	}
	next := s.poolRemedy()
	if p.isStoreOld() {
		next = p.oldStoreRemedy()
	} else if p.Safety.Recovered {
		next = "run " + p.dfs.resumePool()
	}
	return []Warning{{Kind: WarnDrain, Cause: "a drain cannot finish: " + escape.FirstLine(p.Work.Blocked), Next: next}}
}

func (s spaceView) filling() (warnings []Warning) {
	store := s.settled.Store
	if store.Filling() {
		warnings = []Warning{{Kind: WarnFilling, Cause: fillingText(partStore, store.Used, store.Free()), Next: s.storeRemedy()}}
	}
	switch p := s.settled.Pool; {
	case !p.Enabled:
	case !p.TakesMoves():
		refusal := s.poolRefusal()
		refusal.Kind = WarnPoolFull
		refusal.Cause += ", so new data stays in the store, where " + blocksText(store.LargeFileRoom()) + " is left for it"
		warnings = append(warnings, refusal)
	case p.Filling():
		warnings = append(warnings,
			Warning{Kind: WarnPoolFilling, Cause: fillingText(partPool, p.Used, p.Available), Next: s.poolRemedy()})
	}
	return warnings
}

func fillingText(part string, used, left uint64) string {
	return fmt.Sprintf("the %s is filling up: %d%% is used, and %s is left", part, used*100/(used+left), blocksText(left))
}

// outageRoom returns what can be written after one more failure, if that failure stops the pool and the room is scarce.
func (s spaceView) outageRoom(survives *int) (blocks uint64, scarce bool) {
	if survives == nil || *survives == 0 || !s.current.Pool.TakesMoves() {
		return 0, false
	}
	stopsPool := s.pool.countNodes(takesData)-*survives < table.CopiesMin
	crowded := s.lasting.LowForOutage() || s.heldInStore().exceeded()
	return s.lasting.LargeFileRoom(), stopsPool && crowded
}

// outage leaves a store that snapshots have crowded to their warning.
func (s spaceView) outage(survives *int) []Warning {
	left, scarce := s.outageRoom(survives)
	if !scarce || s.heldInStore().exceeded() {
		return nil
	}
	return []Warning{{Kind: WarnOutage,
		Cause: "while a node with pool disks is down, new data stays in the store, where only " + blocksText(left) +
			" is left for it",
		Next: s.withSnapshots("remove files from the store, such as small ones, or on a further node " + s.pool.addDiskRemedy())}}
}

// runningOut reports the parts that will be full soon.
func (s spaceView) runningOut() (warnings []Warning) {
	forecast := func(part string, leftBytes, bytesPerDay uint64, next string) {
		if !space.RunsOutSoon(leftBytes, bytesPerDay) {
			return
		}
		left := time.Duration(float64(leftBytes) / float64(bytesPerDay) * float64(day))
		warnings = append(warnings, Warning{Kind: WarnRunningOut, Subject: part, Next: next,
			Cause: fmt.Sprintf("the %s will be full in about %s: it grows by %s a day, and %s is left",
				part, days(left), parse.SizeText(bytesPerDay), parse.SizeText(leftBytes))})
	}
	growth := s.figures.Watch
	if free := grown(s.settled.Store, s.figures.Members).Free(); free > 0 {
		forecast(partStore, free*wal.BlockSize, growth.GetStoreBytesPerDay(), s.storeRemedy())
	}
	if p := s.settled.Pool; p.TakesMoves() {
		forecast(partPool, p.Available*wal.BlockSize, growth.GetPoolBytesPerDay(), s.poolRemedy())
	}
	return warnings
}
