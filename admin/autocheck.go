package admin

import (
	"context"

	"google.golang.org/grpc"

	"dfs/admin/internal/verdict"
	"dfs/internal/base/errors"
	"dfs/internal/client/checkrecord"
	"dfs/internal/wire/checkpb"
)

type (
	// CheckRecord has the Schedule of the cluster's own checks, and the last results of Fsck and Compare.
	// docs/reference/status.md describes the fields.
	CheckRecord = checkrecord.Record
	// CheckSchedule runs the checks once in EverySeconds, and At a time of day if that is set. The zero value is off.
	CheckSchedule = checkrecord.Schedule
	// LastFsck says when the last fsck has Ended, and how many Problems it has found.
	LastFsck = checkrecord.Fsck
	// LastCompare says when the last comparison has Ended, and what it has found.
	LastCompare = checkrecord.Compare
	// CheckAttempts says when a check is Due, and the Error of its last attempt.
	CheckAttempts = checkrecord.Attempts
	// CompareFindings sums up the differences that a comparison has left.
	CompareFindings = checkrecord.Findings
	// ComparePass is a scheduled comparison that has not ended.
	ComparePass = checkrecord.Pass
	// ComparePosition is the last chunk that a ComparePass has compared.
	ComparePosition = checkrecord.Chunk
)

// CheckRecord returns the schedule and the results.
func (c *Client) CheckRecord(ctx context.Context) (CheckRecord, error) {
	return checkRecordOf(ask(ctx, c.checkService(), checkpb.AutoCheckClient.Get, &checkpb.GetRequest{}))
}

// SetCheckSchedule replaces the schedule, and interrupts a running check. Without At, the first checks start at once.
func (c *Client) SetCheckSchedule(ctx context.Context, s CheckSchedule) (CheckRecord, error) {
	request := &checkpb.Schedule{EverySeconds: s.EverySeconds, At: s.At}
	return checkRecordOf(ask(ctx, c.checkService(), checkpb.AutoCheckClient.SetSchedule, request))
}

// NoteFsck makes a report of Fsck the cluster's last result, which ends or begins the warning WarnFsck. It does nothing
// if no leader takes the result within a few seconds.
func (c *Client) NoteFsck(ctx context.Context, checked *FsckReport) {
	if checked.HeldBecause != nil && checked.Err() != nil {
		return // another replica may have a good copy
	}
	result := &checkpb.FsckResult{Index: checked.Index, Omitted: checked.Omitted}
	for _, p := range checked.Problems {
		result.Kinds = append(result.Kinds, p.Kind)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, _ = ask(ctx, c.checkService(), checkpb.AutoCheckClient.NoteFsck, result)
}

// noteComparison is NoteFsck for a comparison.
func (c *Client) noteComparison(ctx context.Context, f checkrecord.Findings) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, _ = ask(ctx, c.checkService(), checkpb.AutoCheckClient.NoteComparison,
		&checkpb.Comparison{Chunks: f.Chunks, State: f.State, Outvoted: f.Outvoted, Tied: f.Tied})
}

func (c *Client) checkService() service[checkpb.AutoCheckClient] {
	return service[checkpb.AutoCheckClient]{c, checkpb.NewAutoCheckClient, changeTimeout, nil}
}

func checkRecordOf(reply *checkpb.Record, err error) (CheckRecord, error) {
	if err != nil {
		return CheckRecord{}, err
	}
	return checkrecord.Decode(reply.GetDocument())
}

// askChecks is a part of askLeader.
func askChecks(ctx context.Context, leader *grpc.ClientConn, f *verdict.Figures) {
	record, err := checkRecordOf(checkpb.NewAutoCheckClient(leader).Get(ctx, &checkpb.GetRequest{}))
	if err == nil {
		f.Checks = &record
	}
	f.ChecksUnreadable = errors.Is(err, errors.KindCorrupt)
}
