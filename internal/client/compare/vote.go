package compare

import (
	"context"
	"slices"

	"dfs/internal/base/errors"
	"dfs/internal/client/checkrecord"
	"dfs/internal/wire/checkpb"
)

// majority returns the hash that more than half of all members have.
func majority(copies []Copy) (hash string, found bool) {
	votes := map[string]int{}
	for _, c := range copies {
		votes[c.Hash]++
		if 2*votes[c.Hash] > len(copies) {
			return c.Hash, true
		}
	}
	return "", false
}

// vote returns what each outvoted member must copy, by its id. tied says that some difference has no majority.
func (c *Comparer) vote() (repairs map[string]*checkpb.RepairRequest, tied bool) {
	repairs = map[string]*checkpb.RepairRequest{}
	of := func(member int) *checkpb.RepairRequest {
		id := c.Members[member].ID
		if repairs[id] == nil {
			repairs[id] = &checkpb.RepairRequest{}
		}
		return repairs[id]
	}
	right, found := majority(c.States)
	tied = c.States != nil && !found
	for i, state := range c.States {
		if !tied && state.Hash != right {
			of(i).State = true
		}
	}
	for _, d := range c.Differences {
		right, found := majority(d.Copies)
		tied = tied || !found
		for i, held := range d.Copies {
			if found && held.Hash != right {
				of(i).Chunks = append(of(i).Chunks, &checkpb.Chunk{Vdisk: d.Chunk.VDisk, Chunk: d.Chunk.Chunk})
			}
		}
	}
	return repairs, tied
}

// Findings sums up the result.
func (c *Comparer) Findings() checkrecord.Findings {
	repairs, tied := c.vote()
	f := checkrecord.Findings{Chunks: uint64(len(c.Differences)), State: c.States != nil, Unsettled: uint64(c.Unsettled),
		Tied: tied || len(repairs) == len(c.Members)}
	for _, m := range c.Members {
		if repairs[m.ID] != nil {
			f.Outvoted = append(f.Outvoted, m.ID)
		}
	}
	return f
}

// mayRepair refuses beside a tie, because no member is known to be a sound source then.
func (c *Comparer) mayRepair() bool {
	f := c.Findings()
	return c.Repair && f.Differs() && !f.Tied
}

// repair has the outvoted members copy from the others, one at a time.
func (c *Comparer) repair(ctx context.Context) error {
	repairs, _ := c.vote()
	var sources []string
	for _, m := range c.Members {
		if repairs[m.ID] == nil {
			sources = append(sources, m.ID)
		}
	}
	for _, m := range c.Members {
		request := repairs[m.ID]
		if request == nil {
			continue
		}
		request.Sources = sources
		if _, err := checkpb.NewReplicaClient(m.Conn).Repair(ctx, request); err != nil {
			return errors.New(errors.KindOf(err), "the others outvote node %s, but its repair has not ended: %w", m.ID, err)
		}
		if !slices.Contains(c.Repaired, m.ID) {
			c.Repaired = append(c.Repaired, m.ID)
		}
	}
	return nil
}
