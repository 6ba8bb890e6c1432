package admin

import (
	"context"
	"encoding/json"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	poolreport "dfs/internal/pool/report"
	"dfs/internal/wire/poolpb"
)

// The status of the pool and its parts. Their JSON fields are only ever added to.
type (
	// Pool is the status of the pool.
	Pool = poolreport.Pool
	// PoolNode is a storage node, or a member with pool disks.
	PoolNode = poolreport.Node
	// PoolDisk is a pool disk.
	PoolDisk = poolreport.Disk
)

// PoolSettings are the settings of the pool. A zero field keeps its present value, or takes the default.
type PoolSettings struct {
	Copies    uint32        // of each piece, on different nodes
	HealAfter time.Duration // how long a node may be silent before its data is copied again; whole seconds
}

// PoolStatus asks the leader about the pool. It lists nodes and disks before the pool is enabled too. A leader of an
// earlier release causes KindNotSupported.
func (c *Client) PoolStatus(ctx context.Context) (*Pool, error) { return c.askPool(ctx, false) }

// PoolStatusAfterFlush is PoolStatus, but calls the pool idle only once all mounts have sent what they have written.
func (c *Client) PoolStatusAfterFlush(ctx context.Context) (*Pool, error) {
	return c.askPool(ctx, true)
}

func (c *Client) askPool(ctx context.Context, flush bool) (*Pool, error) {
	var status *Pool
	err := c.callLeader(ctx, requestTimeout, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		status, err = poolStatusAt(ctx, conn, flush)
		return err
	})
	return status, err
}

func poolStatusAt(ctx context.Context, leader *grpc.ClientConn, flush bool) (*Pool, error) {
	reply, err := poolpb.NewPoolAdminClient(leader).Status(ctx, &poolpb.StatusRequest{Flush: flush})
	if errors.Is(err, errors.KindNotImpl) {
		return nil, errors.New(errors.KindNotSupported,
			"the leader's release has no pool: upgrade every node first (see: dfs upgrade status)")
	} else if err != nil {
		return nil, err
	}
	status := new(Pool)
	if err := json.Unmarshal(reply.GetReport(), status); err != nil {
		return nil, errors.New(errors.KindCorrupt, "the status of the pool does not parse: %w", err)
	}
	return status, nil
}

// EnablePool starts moving large files to the pool disks. That cannot be undone. Like the other changes of the pool,
// it returns notes for the operator.
func (c *Client) EnablePool(ctx context.Context, s PoolSettings) (notes []string, err error) {
	return c.configurePool(ctx, s, true)
}

// SetPool changes the settings of an enabled pool.
func (c *Client) SetPool(ctx context.Context, s PoolSettings) (notes []string, err error) {
	return c.configurePool(ctx, s, false)
}

func (c *Client) configurePool(ctx context.Context, s PoolSettings, enable bool) ([]string, error) {
	if s.HealAfter < 0 || s.HealAfter%time.Second != 0 {
		return nil, errors.New(errors.KindInvalid, "cannot heal after %v: give whole seconds, such as 10m", s.HealAfter)
	}
	if _, err := c.PoolStatus(ctx); err != nil { // explains a leader that is too old
		return nil, err
	}
	return changePool(ctx, c, poolpb.PoolAdminClient.Configure,
		&poolpb.ConfigureRequest{Enable: enable, Copies: s.Copies, HealAfterSeconds: uint64(s.HealAfter / time.Second)})
}

// ResumePool lets the pool free space again, after a recovery or after the collector has stopped.
func (c *Client) ResumePool(ctx context.Context) (notes []string, err error) {
	return changePool(ctx, c, poolpb.PoolAdminClient.Resume, &poolpb.ResumeRequest{})
}

// poolChange is a method of the PoolAdmin service.
type poolChange[R any] func(poolpb.PoolAdminClient, context.Context, R, ...grpc.CallOption) (*poolpb.ChangeResponse, error)

func changePool[R any](ctx context.Context, c *Client, change poolChange[R], request R) (notes []string, err error) {
	err = c.callLeader(ctx, changeTimeout, func(ctx context.Context, conn *grpc.ClientConn) error {
		reply, err := change(poolpb.NewPoolAdminClient(conn), ctx, request)
		notes = reply.GetNotes()
		return err
	})
	return notes, err
}
