package mounting

import (
	"context"
	stderrors "errors"
	"log/slog"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

// clockRetry is the time between two attempts to connect while a clock is wrong.
const clockRetry = time.Second

// openOnceClocksAgree is open, but retries for c.Wait while a certificate is refused because of a clock. A machine
// without a hardware clock boots in the past, and NTP corrects that only after the network is up.
func (c Config) openOnceClocksAgree(ctx context.Context, log *slog.Logger) (fileSystem, error) {
	deadline := time.Now().Add(c.Wait)
	for first := true; ; first = false {
		// A node that is behind as well refuses this side's certificate, and sends only the text of that error.
		creds := c.Target.Credentials
		behind := creds != nil && time.Now().Before(creds.Material().Certificate.NotBefore)
		fsys, err := c.open(ctx, log)
		wrongClock := errors.Is(err, errors.KindForeign) && (behind || stderrors.Is(err, pki.ErrClock))
		if !wrongClock || time.Now().After(deadline) {
			return fsys, err
		}
		if first {
			log.Warn("waiting for a clock to be set", "cause", err)
		}
		if retry.Sleep(ctx, clockRetry) != nil {
			return nil, err
		}
	}
}
