package admin

import (
	"context"
	"strings"

	"dfs/internal/base/errors"
	"dfs/internal/wire/watchpb"
)

// DismissFailedChecks ends a machine's warnings of the kind WarnFailedCheck. Without any, the error is KindNotExist.
func (c *Client) DismissFailedChecks(ctx context.Context, machine string) error {
	leader := service[watchpb.WatchClient]{c, watchpb.NewWatchClient, changeTimeout, unsupported(
		"this cluster records no failed checks yet: upgrade every node, and run dfs upgrade finish", errors.KindNotSupported)}
	request := &watchpb.DismissRequest{Machine: strings.ToValidUTF8(machine, "?")}
	return askToDelete(ctx, leader, watchpb.WatchClient.DismissFailedChecks, request)
}
