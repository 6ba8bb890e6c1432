package admin

import (
	"fmt"
	"time"

	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/wal"
)

const (
	// largeFilesPercent is the part of the store that large files may fill in a cluster with a pool.
	largeFilesPercent = 80
	// forecastDays is how far ahead status warns that space will run out.
	forecastDays = 14
)

// fullness says why writes fail with ENOSPC, and what to do. The cause is empty if they do not.
func (s *Status) fullness() (cause, next string) {
	space := s.Leader.Space
	if isFull(space) {
		cause = "the store is full, so writes fail with ENOSPC"
		if s.Pool != nil {
			cause += fmt.Sprintf("; pool disks do not enlarge the store, and node %s is the smallest voter", s.smallestVoter())
		}
		return cause, s.spaceRemedy(fullRemedy)
	}
	space.CapacityBlocks = space.CapacityBlocks * largeFilesPercent / 100
	if cause, next = s.poolRefusal(); cause != "" && isFull(space) {
		return cause + ", so writes of large files fail with ENOSPC", next
	}
	return "", ""
}

// poolRefusal says why the pool takes no more data, and what to do. The cause is empty if it does.
func (s *Status) poolRefusal() (cause, next string) {
	if !s.knowsPool() {
		return "", ""
	}
	p := s.Pool
	if margin := min(p.UsedBytes/100, fullBlocksMax*wal.BlockSize); p.Writable && p.AvailableBytes > margin {
		return "", ""
	}
	if !p.Writable {
		return "too few nodes have a working pool disk", "bring back what dfs disk ls shows as out of use, or " + addDiskRemedy
	}
	return "the pool is full", s.poolSpaceRemedy()
}

func (s *Status) poolSpaceRemedy() string {
	return s.spaceRemedy("remove files, or " + addDiskRemedy)
}

// warnOfPool is silent about what the verdict reports.
func (s *Status) warnOfPool() {
	if !s.knowsPool() {
		return
	}
	p := s.Pool
	if p.Work.Blocked != "" && p.Safety.DegradedSegments == 0 {
		s.warn(WarnDrain, "", "a drain cannot finish: "+escape.FirstLine(p.Work.Blocked), s.poolSpaceRemedy())
	}
	cause, next := s.poolRefusal()
	switch size := p.UsedBytes + p.AvailableBytes; {
	case s.Full:
	case cause != "":
		s.warn(WarnPoolFull, "", cause+", so new data stays in the store", next)
	case p.UsedBytes*100 >= size*fillingPercent:
		s.warn(WarnPoolFilling, "", fmt.Sprintf("the pool is filling up: %d%% is used, and %s is left",
			p.UsedBytes*100/size, parse.SizeText(p.AvailableBytes)), s.poolSpaceRemedy())
	}
}

// warnOfGrowth reports the parts that will be full within forecastDays.
func (s *Status) warnOfGrowth() {
	if s.Leader == nil || s.Full {
		return
	}
	forecast := func(part string, leftBytes, bytesPerDay uint64, next string) {
		if leftBytes/forecastDays >= bytesPerDay {
			return
		}
		left := time.Duration(float64(leftBytes) / float64(bytesPerDay) * float64(day))
		s.Warnings = append(s.Warnings, Warning{Kind: WarnRunningOut, Subject: part, Next: next,
			Cause: fmt.Sprintf("the %s will be full in about %s: it grows by %s a day, and %s is left",
				part, days(left), parse.SizeText(bytesPerDay), parse.SizeText(leftBytes))})
	}
	if space := s.Leader.Space; space.CapacityBlocks > space.UsedBlocks {
		forecast("store", (space.CapacityBlocks-space.UsedBlocks)*wal.BlockSize, s.watch.GetStoreBytesPerDay(),
			s.spaceRemedy(fullRemedy))
	}
	if refusal, _ := s.poolRefusal(); s.knowsPool() && refusal == "" {
		forecast("pool", s.Pool.AvailableBytes, s.watch.GetPoolBytesPerDay(), s.poolSpaceRemedy())
	}
}
