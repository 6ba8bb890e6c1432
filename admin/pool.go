package admin

import (
	"context"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/pool"
	poolreport "dfs/pool/report"
)

// The status of the pool and its parts. Their JSON fields are only ever added to.
type (
	// Pool is the status of the pool.
	Pool = poolreport.Pool
	// PoolNode is a storage node, or a member with pool disks.
	PoolNode = poolreport.Node
	// PoolDisk is a pool disk.
	PoolDisk = poolreport.Disk
	// DiskEncryption is "encrypted", "admitted" or "plain". It is empty in a cluster without encryption.
	DiskEncryption = poolreport.Encryption
	// PoolLayoutUsage is the data that has one layout.
	PoolLayoutUsage = poolreport.Layout
	// PoolStandby is the standby of a lone voter's store.
	PoolStandby = poolreport.Standby
	// StandbyState is "off", "missing", "building", "catching_up", "following" or "stopped".
	StandbyState = poolreport.StandbyState
)

// PoolSettings are the settings of the pool. A zero field keeps its present value, or takes the default.
type PoolSettings struct {
	Copies    uint32        // of each piece, on different nodes
	HealAfter time.Duration // how long a node may be silent before its data is copied again; whole seconds
}

// PoolLayout is a request for copies or for parity, with the pool's other settings.
type PoolLayout struct {
	PoolSettings
	Parity uint32 // the nodes whose loss the data survives; it excludes Copies
	Enable bool   // as EnablePool, instead of SetPool
	DryRun bool   // only check the request, and return its forecast
}

// PoolForecast is the effect of a PoolLayout. Its sizes count file data once.
type PoolForecast struct {
	SizeBytes    uint64 // of the pool, once all data is converted
	UsedBytes    uint64
	ConvertBytes uint64 // at most
	Notes        []string
}

// PoolStatus asks the leader about the pool. It lists nodes and disks before the pool is enabled too.
func (c *Client) PoolStatus(ctx context.Context) (*Pool, error) { return c.askPool(ctx, false) }

// PoolStatusAfterFlush is PoolStatus, but calls the pool idle only once all mounts have sent what they have written.
func (c *Client) PoolStatusAfterFlush(ctx context.Context) (*Pool, error) {
	return c.askPool(ctx, true)
}

func (c *Client) askPool(ctx context.Context, flush bool) (*Pool, error) {
	reply, err := ask(ctx, c.poolService(requestTimeout), poolpb.PoolAdminClient.Status, &poolpb.StatusRequest{Flush: flush})
	if err != nil {
		return nil, err
	}
	return poolOf(reply)
}

func poolOf(reply *poolpb.StatusResponse) (*Pool, error) {
	return decode[Pool](reply.GetReport(), "the status of the pool")
}

func (c *Client) poolService(timeout time.Duration) service[poolpb.PoolAdminClient] {
	return service[poolpb.PoolAdminClient]{c, poolpb.NewPoolAdminClient, timeout, nil}
}

// EnablePool starts moving large files to the pool disks. That cannot be undone. Like the other changes of the pool,
// it returns notes for the operator.
func (c *Client) EnablePool(ctx context.Context, s PoolSettings) (notes []string, err error) {
	f, err := c.SetPoolLayout(ctx, PoolLayout{PoolSettings: s, Enable: true})
	return f.Notes, err
}

// SetPool changes the settings of an enabled pool.
func (c *Client) SetPool(ctx context.Context, s PoolSettings) (notes []string, err error) {
	f, err := c.SetPoolLayout(ctx, PoolLayout{PoolSettings: s})
	return f.Notes, err
}

// SetPoolLayout is EnablePool or SetPool with parity and dry runs. Existing data is converted in the background.
func (c *Client) SetPoolLayout(ctx context.Context, l PoolLayout) (PoolForecast, error) {
	return c.SetPoolLayoutAcross(ctx, l, pool.Spread{})
}

// For dfs's own packages: SetPoolLayoutAcross is SetPoolLayout that also chooses the failure domains and the standby.
func (c *Client) SetPoolLayoutAcross(ctx context.Context, l PoolLayout, spread pool.Spread) (PoolForecast, error) {
	if spread.OfStandby() != (pool.Spread{}) {
		return c.arrangeWithStandby(ctx, l, spread)
	}
	return c.arrange(ctx, l, spread)
}

func (c *Client) arrange(ctx context.Context, l PoolLayout, spread pool.Spread) (PoolForecast, error) {
	if l.HealAfter < 0 || l.HealAfter%time.Second != 0 {
		return PoolForecast{}, errors.New(errors.KindInvalid, "cannot heal after %v: give whole seconds, such as 10m", l.HealAfter)
	}
	settings := &poolpb.ConfigureRequest{Enable: l.Enable, Copies: l.Copies, HealAfterSeconds: uint64(l.HealAfter / time.Second)}
	request := &poolpb.ArrangeRequest{Settings: settings, Parity: l.Parity, DryRun: l.DryRun, On: spread.On,
		StoreIsMirrored: spread.StoreIsMirrored}
	switch spread.Across {
	case pool.AcrossBoxes:
		request.Across = poolpb.Across_ACROSS_BOXES
	case pool.AcrossDisks:
		request.Across = poolpb.Across_ACROSS_DISKS
	}
	reply, err := ask(ctx, c.poolService(changeTimeout), poolpb.PoolAdminClient.Arrange, request)
	return PoolForecast{SizeBytes: reply.GetSizeBytes(), UsedBytes: reply.GetUsedBytes(),
		ConvertBytes: reply.GetConvertBytes(), Notes: reply.GetNotes()}, err
}

// NarrowPool starts to rewrite the data that waits for a disk, in layouts that need fewer nodes. With a delay, it stops
// any narrowing instead, and lets data without redundancy wait for that long. The delay is in whole seconds.
func (c *Client) NarrowPool(ctx context.Context, delay time.Duration) (notes []string, err error) {
	if delay < 0 || delay%time.Second != 0 {
		return nil, errors.New(errors.KindInvalid, "cannot narrow in %v: give whole seconds, such as 14d", delay)
	}
	return changePool(ctx, c, poolpb.PoolAdminClient.Narrow, &poolpb.NarrowRequest{InSeconds: uint64(delay / time.Second)})
}

// ResumePool lets the pool free space again, after a recovery or after the collector has stopped. It refuses after
// FaultOldStore.
func (c *Client) ResumePool(ctx context.Context) (notes []string, err error) {
	return changePool(ctx, c, poolpb.PoolAdminClient.Resume, &poolpb.ResumeRequest{})
}

// AcceptOldStore is ResumePool that also ends FaultOldStore. The files become writable, and the disks permanently erase
// the data that the store does not know, and a standby that is newer than the store.
func (c *Client) AcceptOldStore(ctx context.Context) (notes []string, err error) {
	return changePool(ctx, c, poolpb.PoolAdminClient.Resume, &poolpb.ResumeRequest{AcceptOldStore: true})
}

func changePool[In any](ctx context.Context, c *Client,
	rpc method[poolpb.PoolAdminClient, In, *poolpb.ChangeResponse], in In,
) (notes []string, err error) {
	reply, err := ask(ctx, c.poolService(changeTimeout), rpc, in)
	return reply.GetNotes(), err
}
