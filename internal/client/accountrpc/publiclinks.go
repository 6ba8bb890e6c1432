package accountrpc

import (
	"context"

	"google.golang.org/grpc"

	"dfs/internal/wire/accountpb"
)

// AskLinks calls a method of the leader's service PublicLinks, such as accountpb.PublicLinksClient.Make.
func AskLinks[Q, R any](ctx context.Context, c *Client,
	m func(accountpb.PublicLinksClient, context.Context, Q, ...grpc.CallOption) (R, error), request Q,
) (reply R, err error) {
	err = c.atLeader(ctx, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		reply, err = m(accountpb.NewPublicLinksClient(conn), ctx, request)
		return err
	})
	return reply, err
}
