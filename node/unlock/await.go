package unlock

import (
	"context"
	"time"

	"dfs/internal/auth/vault"
	"dfs/internal/base/retry"
	"dfs/internal/net/mux"
	"dfs/internal/net/transport"
)

// Await returns when the kernel has the store's key, from a member or from dfs unlock. Meanwhile it serves meetings at
// the node's address, and tells every other caller that the store is locked.
func (u *Unlocker) Await(ctx context.Context, listen string) error {
	port, err := transport.Listen(listen)
	if err != nil {
		return err
	}
	guard := transport.NewGuard(u.opt.Credentials, transport.RefuseAsLocked, u.opt.Log)
	defer guard.Close()
	listener := guard.Listen(port, transport.ListenOptions{Unlock: u.Serve, Plain: mux.RefusePlain})
	defer func() { _ = listener.Close() }() // the node opens the port anew
	accepting, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		for pause := time.Duration(0); retry.Sleep(accepting, pause) == nil; pause = tickEvery {
			_, _ = listener.Accept() // it admits nobody, so it returns only errors, such as EMFILE
		}
	}()
	for {
		if state, err := u.opt.Store.State(); err != nil || state != vault.Locked {
			return err
		}
		select {
		case <-u.unlocked:
		case <-time.After(tickEvery / 2):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
