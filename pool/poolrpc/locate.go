package poolrpc

import (
	"context"
	"slices"
	"sync"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
	"dfs/internal/base/progress"
	"dfs/internal/wire/poolpb"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	locationsMax  = 4096 // cached segments
	locationsTTL  = time.Minute
	locateTimeout = time.Second // for a member that need not be the leader
	// preparedSegments hold up to 128 GiB. Each takes 0.1 to 2 KB of a reply.
	preparedSegments = 128
)

// source is a copy to read from.
type source struct {
	pool.Location
	id slot.Stamp
}

// located is what a table says about a segment.
type located struct {
	sources []source
	segment *table.Segment // nil if the table lacks it
	disks   []*poolpb.Location
}

func (l located) isFree(r *read) bool { return l.segment == nil || l.segment.Free.Has(r.Slot) }

func sourcesAt(copies []pool.Location) (sources []source) {
	for _, at := range copies {
		sources = append(sources, source{Location: at})
	}
	return sources
}

func locationOf(at *poolpb.Location) pool.Location {
	return pool.Location{Disk: slot.DiskID(at.GetDisk()), Node: at.GetNode(), Address: at.GetAddress()}
}

// guessSources returns a segment's copies from the cache or from the nearest member. They may be stale, or none.
// A far client does not wait for the renewal of an expired entry.
func (c *Client) guessSources(ctx context.Context, segment slot.SegmentID) []source {
	if sources := c.locations.get(segment); sources != nil {
		return sources
	}
	if progress.IsFar(c.peers.way) {
		if sources := c.locations.prolong(segment); sources != nil {
			go c.askForSources(c.ctx, segment)
			return sources
		}
	}
	return c.askForSources(ctx, segment)
}

func (c *Client) askForSources(ctx context.Context, segment slot.SegmentID) []source {
	for _, member := range c.cluster.ByNearness() {
		attempt, cancel := context.WithTimeout(ctx, locateTimeout+c.cluster.Link().Slack())
		reply, err := poolpb.NewPoolClient(member.Conn).Locate(attempt, &poolpb.LocateRequest{Segments: []uint64{uint64(segment)}})
		cancel()
		if err == nil {
			found, _ := c.learn(segment, reply) // the leader is asked next
			return found.sources
		}
		if ctx.Err() == nil {
			c.cluster.Failed(member.Address, err)
		}
	}
	return nil
}

// Prepare saves a far client's first read or write up to four round trips. It locates the newest segments, and begins
// to open a connection to each of their nodes. It ignores errors, which a read would meet again, and ends with Close.
func (c *Client) Prepare() {
	ctx, cancel := context.WithTimeout(c.ctx, 2*askTimeout)
	defer cancel()
	// Only a connection shows the distance.
	if _, _, err := c.cluster.Leader(ctx); err != nil || !progress.IsFar(c.peers.way) {
		return
	}
	reply, _ := askLeader(ctx, c, poolpb.PoolClient.Locate, &poolpb.LocateRequest{Newest: preparedSegments})
	for _, encoded := range reply.GetSegments() {
		r := &fields.Reader{Rest: encoded}
		if s := table.ReadSegment(r); !r.Bad {
			_, _ = c.learnSegment(s, reply)
		}
	}
	for _, at := range reply.GetDisks() {
		if !at.GetDown() {
			c.peers.openAhead(c.ctx, c.peers.at(at.GetAddress()), 1)
		}
	}
}

// locate asks the leader. It gives up in time for the caller to retry the copies that it knows.
func (c *Client) locate(ctx context.Context, segment slot.SegmentID) (located, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*askTimeout+c.cluster.Link().Slack())
	defer cancel()
	q := &poolpb.LocateRequest{Segments: []uint64{uint64(segment)}, Current: true}
	reply, err := askLeader(ctx, c, poolpb.PoolClient.Locate, q)
	if err != nil {
		return located{}, err
	}
	return c.learn(segment, reply)
}

// learn decodes and caches a reply.
func (c *Client) learn(segment slot.SegmentID, reply *poolpb.LocateResponse) (located, error) {
	if len(reply.GetSegments()) == 0 {
		return located{}, nil
	}
	r := &fields.Reader{Rest: reply.GetSegments()[0]}
	s := table.ReadSegment(r)
	if r.Bad || s.ID != segment {
		return located{}, errors.New(errors.KindTooNew, "cannot decode segment %v: upgrade this binary", segment)
	}
	return c.learnSegment(s, reply)
}

func (c *Client) learnSegment(s *table.Segment, reply *poolpb.LocateResponse) (located, error) {
	found := located{segment: s, disks: reply.GetDisks()}
	for _, listed := range s.Copies {
		i := slices.IndexFunc(reply.GetDisks(), func(at *poolpb.Location) bool { return at.GetDisk() == uint64(listed.Disk) })
		if i < 0 {
			return located{}, errors.New(errors.KindUnavailable, "the address of pool disk %v is unknown", listed.Disk)
		}
		at := reply.GetDisks()[i]
		if at.GetDown() {
			c.suspects.add(listed.Disk, suspectFor)
		}
		from := source{locationOf(at), listed.ID}
		from.Shard, from.Incomplete = listed.Shard, !listed.Complete()
		found.sources = append(found.sources, from)
	}
	c.locations.set(s.ID, found.sources)
	return found, nil
}

// locationCache has the copies of recently read segments. When it is full, it evicts a random entry.
type locationCache struct {
	mu      sync.Mutex
	entries map[slot.SegmentID]cachedSources
}

type cachedSources struct {
	sources []source
	expires time.Time
}

func (l *locationCache) get(segment slot.SegmentID) []source {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e := l.entries[segment]; time.Now().Before(e.expires) {
		return e.sources
	}
	return nil
}

// prolong returns an entry even if it has expired, and makes it valid again.
func (l *locationCache) prolong(segment slot.SegmentID) []source {
	l.mu.Lock()
	defer l.mu.Unlock()
	sources := l.entries[segment].sources
	if sources != nil {
		l.entries[segment] = cachedSources{sources, time.Now().Add(locationsTTL)}
	}
	return sources
}

// set replaces an entry. Nil invalidates the entry.
func (l *locationCache) set(segment slot.SegmentID, sources []source) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.entries == nil {
		l.entries = map[slot.SegmentID]cachedSources{}
	}
	for victim := range l.entries {
		if len(l.entries) < locationsMax {
			break
		}
		delete(l.entries, victim)
	}
	l.entries[segment] = cachedSources{sources, time.Now().Add(locationsTTL)}
}
