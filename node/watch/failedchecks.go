package watch

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/watchpb"
	"dfs/node/catalog"
)

const (
	// failedCheckWarnsFor outlasts a holiday, and several weekly checks.
	failedCheckWarnsFor = 30 * day
	// failedChecksMax bounds the records. A new one replaces the oldest.
	failedChecksMax = 64
	machineBytesMax = 64
)

// checkPattern also admits the checks of a newer dfs.
var checkPattern = regexp.MustCompile(`^[a-z_]{1,32}$`)

// failedCheck is the last failure of one check on one machine. Its id is CHECK/MACHINE.
type failedCheck struct {
	Time time.Time `json:"time"`
}

// failedChecks returns the records, oldest first, as of a moment after the call began.
func (s service) failedChecks(ctx context.Context) ([]catalog.Entry[failedCheck], error) {
	if err := s.Replica.ProveLeadership(ctx); err != nil {
		return nil, err
	}
	records := failedCheckKind.List(s.Replica)
	slices.SortFunc(records, func(a, b catalog.Entry[failedCheck]) int { return a.Value.Time.Compare(b.Value.Time) })
	return records, nil
}

// RecordFailedCheck implements watchpb.WatchServer.
func (s service) RecordFailedCheck(ctx context.Context, in *watchpb.FailedCheck) (*watchpb.FailedCheckResponse, error) {
	if n := len(in.GetMachine()); n == 0 || n > machineBytesMax || !checkPattern.MatchString(in.GetCheck()) {
		return nil, errors.New(errors.KindInvalid,
			"a failed check needs a name that matches %s, and a machine of 1 to %d bytes", checkPattern, machineBytesMax)
	}
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	records, err := s.failedChecks(ctx)
	if err != nil {
		return nil, err
	}
	id := in.GetCheck() + "/" + in.GetMachine()
	others := slices.DeleteFunc(records, func(r catalog.Entry[failedCheck]) bool { return r.ID == id })
	var evictions []blockstore.CatalogOp
	for i := range min(len(others)+1-failedChecksMax, blockstore.CatalogOpsMax-1) {
		evictions = append(evictions, failedCheckKind.DeleteOp(others[i].ID))
	}
	err = failedCheckKind.Put(ctx, s.Replica, id, failedCheck{Time: time.Now().UTC()}, blockstore.AnyVersion, evictions...)
	return &watchpb.FailedCheckResponse{}, err
}

// DismissFailedChecks implements watchpb.WatchServer.
func (s service) DismissFailedChecks(ctx context.Context, in *watchpb.DismissRequest) (*watchpb.FailedCheckResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	records, err := s.failedChecks(ctx)
	if err != nil {
		return nil, err
	}
	var ops []blockstore.CatalogOp
	for _, r := range records {
		if _, machine, _ := strings.Cut(r.ID, "/"); machine == in.GetMachine() {
			ops = append(ops, failedCheckKind.DeleteOp(r.ID))
		}
	}
	if len(ops) == 0 {
		return nil, errors.New(errors.KindNotExist, "no machine of that name has failed a check: see dfs status")
	}
	return &watchpb.FailedCheckResponse{}, catalog.Commit(ctx, s.Replica, ops...)
}

// recentFailedChecks lists the failures to warn of. An unreadable record has no time, so it stays until it is dismissed.
func (s service) recentFailedChecks() (list []*watchpb.FailedCheck) {
	for _, r := range failedCheckKind.List(s.Replica) {
		check, machine, _ := strings.Cut(strings.ToValidUTF8(r.ID, "?"), "/")
		switch {
		case r.Err != nil:
			list = append(list, &watchpb.FailedCheck{Machine: machine, Check: check})
		case time.Since(r.Value.Time) < failedCheckWarnsFor:
			list = append(list, &watchpb.FailedCheck{Machine: machine, Check: check, UnixNanos: r.Value.Time.UnixNano()})
		}
	}
	return list
}
