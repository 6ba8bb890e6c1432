package admin

import (
	"context"
	"strings"

	"dfs/internal/wire/watchpb"
)

// DismissFailedChecks ends a machine's warnings of the kind WarnFailedCheck. Without any, the error is KindNotExist.
func (c *Client) DismissFailedChecks(ctx context.Context, machine string) error {
	request := &watchpb.DismissRequest{Machine: strings.ToValidUTF8(machine, "?")}
	return askToDelete(ctx, c.watchService(), watchpb.WatchClient.DismissFailedChecks, request)
}
