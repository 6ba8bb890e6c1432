package admin

import (
	"cmp"
	"context"
	"slices"

	"dfs/internal/vocab/quota"
	"dfs/internal/wire/quotapb"
)

// Quota describes the quota of a directory.
type Quota = quota.Report

// QuotaLimits is a change of a quota. A nil field keeps its limit, and 0 lifts that limit.
type QuotaLimits struct {
	Bytes *uint64 // rounded up to whole blocks
	Files *uint64 // inodes of any type, the directory included
}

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
	reply, err := ask(ctx, c.quotaService(), quotapb.QuotasClient.Set, request)
	return quotaOf(reply), err
}

// RemoveQuota removes the quota of a directory. Quotas inside and around it stay.
func (c *Client) RemoveQuota(ctx context.Context, path string) error {
	_, err := ask(ctx, c.quotaService(), quotapb.QuotasClient.Set, &quotapb.SetRequest{Path: []byte(path), Remove: true})
	return err
}

// Quotas lists the quotas by path, after the mounts have flushed. A monitor gets no paths and causes no flush.
func (c *Client) Quotas(ctx context.Context) ([]Quota, error) {
	reply, err := ask(ctx, c.quotaService(), quotapb.QuotasClient.List, &quotapb.ListRequest{Fresh: true})
	return quotasOf(reply), err
}

func (c *Client) quotaService() service[quotapb.QuotasClient] {
	return service[quotapb.QuotasClient]{c, quotapb.NewQuotasClient, changeTimeout, nil}
}

func quotasOf(reply *quotapb.ListResponse) []Quota {
	list := []Quota{}
	for _, q := range reply.GetQuotas() {
		list = append(list, quotaOf(q))
	}
	slices.SortFunc(list, func(a, b Quota) int { return cmp.Compare(a.Name(), b.Name()) })
	return list
}

func quotaOf(q *quotapb.Quota) Quota {
	return Quota{Inode: q.GetIno(), Path: string(q.GetPath()), UsedBytes: q.GetUsedBytes(), LimitBytes: q.GetLimitBytes(),
		UsedFiles: q.GetUsedFiles(), LimitFiles: q.GetLimitFiles(), Counting: q.GetCounting()}
}
