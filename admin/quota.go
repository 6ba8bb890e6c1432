package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc"

	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/base/quota"
	"dfs/internal/client/quotarpc"
	"dfs/internal/wire/quotapb"
)

// Quota describes the quota of a directory.
type Quota = quota.Report

// QuotaLimits is a change of a quota. A nil field keeps its limit, and 0 lifts that limit.
type QuotaLimits struct {
	Bytes *uint64 // rounded up to whole blocks
	Files *uint64 // inodes of any type, the directory included
}

// The warnings about a quota. Their Subject is its inode number and the limit concerned.
const (
	WarnQuotaFilling WarningKind = "quota_filling"
	WarnQuotaFull    WarningKind = "quota_full"
)

const (
	quotaFillingPercent, quotaFullPercent = 90, 99
	// writeStepBytes is the most that a refused write leaves unused.
	writeStepBytes = 256 << 10
)

// SetQuota sets or changes the quota of a directory, whose path starts at the root of dfs. The first call activates
// quotas for good, or fails with KindBusy if a node or a full mount is too old.
func (c *Client) SetQuota(ctx context.Context, path string, limits QuotaLimits) (Quota, error) {
	const tooMany = quota.LimitMax + 1 // for the leader to refuse
	request := &quotapb.SetRequest{Path: []byte(path)}
	if limits.Bytes != nil {
		request.Blocks = new(int64(min(*limits.Bytes, tooMany*quota.BlockSize)+quota.BlockSize-1) / quota.BlockSize)
	}
	if limits.Files != nil {
		request.Files = new(int64(min(*limits.Files, tooMany)))
	}
	return c.changeQuota(ctx, request)
}

// RemoveQuota removes the quota of a directory. Quotas inside and around it stay.
func (c *Client) RemoveQuota(ctx context.Context, path string) error {
	_, err := c.changeQuota(ctx, &quotapb.SetRequest{Path: []byte(path), Remove: true})
	return err
}

func (c *Client) changeQuota(ctx context.Context, request *quotapb.SetRequest) (Quota, error) {
	var reply *quotapb.Quota
	err := c.callLeader(ctx, changeTimeout, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		reply, err = quotapb.NewQuotasClient(conn).Set(ctx, request)
		return err
	})
	return quotaOf(reply), quotarpc.ExplainOlder(err)
}

// Quotas lists the quotas by path, after the mounts have flushed. A monitor gets no paths and causes no flush.
func (c *Client) Quotas(ctx context.Context) (list []Quota, err error) {
	err = c.callLeader(ctx, changeTimeout, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		list, err = quotasAt(ctx, conn, true)
		return err
	})
	return list, quotarpc.ExplainOlder(err)
}

func quotasAt(ctx context.Context, leader *grpc.ClientConn, fresh bool) ([]Quota, error) {
	reply, err := quotapb.NewQuotasClient(leader).List(ctx, &quotapb.ListRequest{Fresh: fresh})
	list := []Quota{}
	for _, q := range reply.GetQuotas() {
		list = append(list, quotaOf(q))
	}
	slices.SortFunc(list, func(a, b Quota) int { return cmp.Compare(a.Name(), b.Name()) })
	return list, err
}

func quotaOf(q *quotapb.Quota) Quota {
	return Quota{Inode: q.GetIno(), Path: string(q.GetPath()), UsedBytes: q.GetUsedBytes(), LimitBytes: q.GetLimitBytes(),
		UsedFiles: q.GetUsedFiles(), LimitFiles: q.GetLimitFiles(), Counting: q.GetCounting()}
}

func (s *Status) warnOfQuotas() {
	for _, q := range s.Quotas {
		const mib = 1 << 20
		s.warnOfQuota(q, q.UsedBytes+min(writeStepBytes, q.UsedBytes/4), q.LimitBytes, "size",
			parse.SizeText(q.UsedBytes)+" of "+parse.SizeText(q.LimitBytes),
			fmt.Sprintf("%dM", (2*max(q.UsedBytes, q.LimitBytes)+mib-1)/mib))
		s.warnOfQuota(q, q.UsedFiles, q.LimitFiles, "files",
			fmt.Sprintf("%d of %d files", q.UsedFiles, q.LimitFiles), fmt.Sprint(2*max(q.UsedFiles, q.LimitFiles)))
	}
}

// warnOfQuota puts the path last, because the console hides a text from there on from monitors.
func (s *Status) warnOfQuota(q Quota, used, limit uint64, flag, figures, raised string) {
	percent := 100 * float64(used) / float64(limit)
	if limit == 0 || percent < quotaFillingPercent {
		return
	}
	kind, state, next := WarnQuotaFilling, "is filling up", "as an admin, run dfs quota ls"
	if percent >= quotaFullPercent {
		kind, state = WarnQuotaFull, "is full"
	}
	var command string
	if q.Path != "" {
		command = fmt.Sprintf("dfs quota set --%s %s %s%s", flag, raised, escape.ShellWord(q.Path), s.clusterFlag())
		next = "remove files there, or run " + command
	}
	s.Warnings = append(s.Warnings, Warning{Kind: kind, Subject: fmt.Sprintf("%d %s", q.Inode, flag), Next: next,
		Cause: fmt.Sprintf("a quota %s: %s are used in %s", state, figures, escape.Name(q.Name())), Command: command})
}
