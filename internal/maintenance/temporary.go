package maintenance

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"strconv"
	"time"

	"dfs/blockstore"
	"dfs/internal/cluster"
	"dfs/internal/retry"
)

// A temporary snapshot's name ends with the session that owns it. The leader removes the snapshot once that session has
// ended, so a command that is killed leaves nothing behind.
var temporaryName = regexp.MustCompile(`^temporary-[a-z]+-w([1-9][0-9]{0,17})$`)

const abandonedPoll = time.Second

// IsTemporary reports whether the snapshot with this name ends with its command.
func IsTemporary(name string) bool { return temporaryName.MatchString(name) }

// Snapshots creates and removes snapshots by name.
type Snapshots struct {
	Create func(ctx context.Context, name string) error
	Remove func(ctx context.Context, name string) error
}

// Temporary takes a snapshot that exists until release is called or the process ends. purpose is a lower-case word.
func (s Snapshots) Temporary(ctx context.Context, cl *cluster.Cluster, purpose string) (name string, release func(), err error) {
	owner, err := Open(ctx, cl, "dfs "+purpose, nil)
	if err != nil {
		return "", nil, err
	}
	name = fmt.Sprintf("temporary-%s-w%d", purpose, owner.Clerk.Session().Writer)
	if err := s.Create(ctx, name); err != nil {
		owner.Close()
		return "", nil, err
	}
	return name, func() {
		removing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeWait)
		defer cancel()
		_ = s.Remove(removing, name) // else the leader removes it
		owner.Close()
	}, nil
}

// RemoveAbandoned removes, while this node leads, the temporary snapshots of ended sessions. It returns when ctx ends.
func RemoveAbandoned(ctx context.Context, replica blockstore.Proposer, log *slog.Logger) {
	for retry.Sleep(ctx, abandonedPoll) == nil {
		var snapshots []blockstore.Snapshot
		if replica.Leadership().Self {
			replica.View(func(state *blockstore.State, _ uint64) { snapshots = abandoned(state) })
		}
		for _, s := range snapshots {
			if _, err := replica.Propose(ctx, blockstore.DeleteSnapshotCommand(s.View)); err != nil {
				break // the next leader or round tries again
			}
			log.Info("removed a temporary snapshot whose command has ended", "snapshot", s.Name)
		}
	}
}

func abandoned(state *blockstore.State) (list []blockstore.Snapshot) {
	for _, s := range state.Snapshots() {
		match := temporaryName.FindStringSubmatch(s.Name)
		if match == nil {
			continue
		}
		owner, _ := strconv.ParseUint(match[1], 10, 64) // the pattern admits only numbers that fit
		if _, live := state.Writer(blockstore.WriterID(owner)); !live {
			list = append(list, s)
		}
	}
	return list
}
