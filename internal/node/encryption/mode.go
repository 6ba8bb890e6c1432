package encryption

import (
	"context"
	"time"

	"dfs/internal/auth/roster"
	"dfs/internal/base/retry"
	"dfs/internal/wire/encryptionpb"
)

// implyEvery is the pause between two looks of KeepImpliedMode.
const implyEvery = 5 * time.Second

// impliesManual reports whether the mode should become manual without a request. Otherwise two stolen boxes would open
// each other, and the passphrase would protect nothing. e may be nil.
func impliesManual(e *roster.Encryption) bool {
	return e != nil && e.Passphrase != "" && !e.Manual && !e.PeersChosen
}

// KeepImpliedMode changes to manual where the setting of the passphrase could not: in an earlier release, or while a
// member had a plain store. It is work for leading.Run.
func (s *Service) KeepImpliedMode(ctx context.Context) {
	for {
		s.implyMode(ctx)
		if retry.Sleep(ctx, implyEvery) != nil {
			return
		}
	}
}

func (s *Service) implyMode(ctx context.Context) {
	if impliesManual(s.settings()) && s.CheckMembers(ctx) == nil {
		_, _ = s.Change(ctx, &encryptionpb.ChangeRequest{}) // the next look tries again
	}
}
