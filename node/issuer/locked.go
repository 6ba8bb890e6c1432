package issuer

import (
	"context"
	"log/slog"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
)

// RenewWhileLocked keeps the certificates of a member valid that cannot Open its Issuer yet. With expired ones, nobody
// could learn from the member that it is locked. It returns when ctx ends, and must return before Open is called.
func RenewWhileLocked(ctx context.Context, creds *pki.Credentials, log *slog.Logger) {
	repeat(ctx, log, "cannot renew this node's certificates", func(context.Context) error {
		known, err := roster.Load(creds.Dir())
		if err != nil {
			return err
		}
		keys, err := openKeyring(creds, known, log)
		if err != nil {
			return err
		}
		if err := keys.checkCluster(known); err != nil {
			return err
		}
		return keys.reissue(known.Trust, time.Now())
	})
}
