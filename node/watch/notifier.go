package watch

import (
	"cmp"
	"context"
	"sync"
	"time"

	"dfs/admin"
	"dfs/blockstore"
)

const (
	// tick is the time between two looks at the catalog, and the least time between two readings.
	tick = time.Second
	// readEveryMax is the longest time between two readings of the status.
	readEveryMax = 5 * time.Second
)

// notifier is the state of the goroutine that decides on messages.
type notifier struct {
	*Watcher
	channels       map[string]*channel // by target id
	catalogVersion uint64              // which channels reflects
	saved          []byte              // the content of the local file
	lastReading    time.Time
	cluster        string // the id, for the alarm
	detector       massDetector

	savesNoPassword bool // because the local file lies outside the store

	deliveries sync.WaitGroup
	done       chan delivery
}

func newNotifier(w *Watcher) *notifier {
	return &notifier{Watcher: w, channels: map[string]*channel{}, done: make(chan delivery)}
}

// run calls check at an interval, and takes the outcomes of the deliveries.
func (n *notifier) run(ctx context.Context, every time.Duration, check func(context.Context)) {
	defer n.deliveries.Wait()
	n.loadLocal()
	ticks := time.Tick(every)
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.tested:
			for _, c := range n.channels {
				c.notBefore = time.Time{}
			}
		case d := <-n.done:
			n.finish(ctx, d)
		case <-ticks:
			check(ctx)
		}
	}
}

func (n *notifier) checkCluster(ctx context.Context) {
	n.followCatalog()
	n.checkMassChange()
	if n.isReadingDue() {
		n.read(ctx)
	} else if len(n.channels) == 0 && n.Replica.Leadership().Leader != "" {
		n.shareTargets(new(admin.Status))
	}
}

// followCatalog takes over the targets, and the send logs that another leader has written.
func (n *notifier) followCatalog() {
	var version uint64
	n.Replica.View(func(s *blockstore.State, _ uint64) { version = s.CatalogVersion() })
	fileIsNewer := n.catalogVersion == 0 && n.saved != nil && n.Replica.Leadership().Leader == ""
	if version == n.catalogVersion || fileIsNewer {
		return
	}
	n.catalogVersion = version
	channels := map[string]*channel{}
	for _, t := range targetKind.List(n.Replica) {
		if t.Err != nil { // the leader's Overview reports it
			continue
		}
		c := cmp.Or(n.channels[t.ID], &channel{id: t.ID})
		c.settings, c.version = t.Value, t.Version
		l := sendLogKind.Get(n.Replica, t.ID)
		c.frozen = l.Err != nil
		if l.Value.Revision > c.recorded {
			c.shared.sendLog, c.recorded = l.Value, l.Value.Revision
		}
		channels[t.ID] = c
	}
	n.channels = channels
	n.saveLocal()
}

func (n *notifier) isReadingDue() bool {
	for _, c := range n.channels {
		if time.Since(n.lastReading) >= min(c.settings.After/4, readEveryMax) {
			return true
		}
	}
	return false
}

// read reads the status, and starts the deliveries that are due.
func (n *notifier) read(ctx context.Context) {
	n.lastReading = time.Now()
	status, err := n.Status(ctx)
	if err != nil {
		if ctx.Err() == nil {
			n.Log.Warn("cannot read the status for notifications", "error", err)
		}
		return
	}
	if !isListed(n.Node, status) {
		return
	}
	leads := n.leads(ctx)
	n.followCatalog()
	n.shareTargets(status)
	for _, c := range n.channels {
		if d := c.step(status, leads, time.Now()); d != nil {
			n.start(ctx, *d)
		}
	}
	n.record(ctx)
}

// leads reports whether this node is the leader, and has applied what earlier leaders have recorded.
func (n *notifier) leads(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, readEveryMax)
	defer cancel()
	return n.Replica.Leadership().Self && n.Replica.ProveLeadership(ctx) == nil
}

func (n *notifier) start(ctx context.Context, d delivery) {
	d.channel.busy = true
	settings, message := d.channel.settings, d.compose(n.Node)
	n.deliveries.Go(func() {
		if d.err = n.send(ctx, settings, message); ctx.Err() != nil {
			return
		}
		select {
		case n.done <- d:
		case <-ctx.Done():
		}
	})
}

func (n *notifier) finish(ctx context.Context, d delivery) {
	if d.err != nil {
		n.Log.Warn("a notification has failed, and will be retried", "target", d.channel.id, "error", d.err)
	} else if d.event != ping {
		n.Log.Info("sent a notification", "target", d.channel.id, "event", d.event)
	}
	d.channel.finish(d, time.Now())
	n.record(ctx)
}

// record stores the send logs that have changed. After a failure they stay in memory, and the next reading retries.
func (n *notifier) record(ctx context.Context) {
	n.saveLocal()
	for id, c := range n.channels {
		if c.shared.Revision == c.recorded || c.frozen || !n.Replica.Leadership().Self {
			continue
		}
		if err := n.recordSendLog(ctx, c); err != nil {
			n.Log.Warn("cannot record a notification, so another leader may repeat it", "target", id, "error", err)
			return
		}
		c.recorded = c.shared.Revision
	}
}

// recordSendLog stores a channel's send log, unless its target has been changed or removed.
func (n *notifier) recordSendLog(ctx context.Context, c *channel) error {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	sameTarget := targetKind.CheckOp(c.id, c.version)
	return sendLogKind.Put(ctx, n.Replica, c.id, c.shared.sendLog, blockstore.AnyVersion, sameTarget)
}
