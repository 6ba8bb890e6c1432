package encryption

import (
	"context"
	"time"

	"dfs/internal/base/retry"
	"dfs/internal/wire/encryptionpb"
)

// implyEvery is the pause between two looks of KeepImpliedMode.
const implyEvery = 5 * time.Second

// mayImplyManual reports whether a change may make the mode manual without a request. The owner must be known to have
// the passphrase or the recovery key, or the next power cut would lock the files for good. That is so if the change sets
// the passphrase, and with one member, which needs one of the two at each boot.
func (s *Service) mayImplyManual(ctx context.Context, in *encryptionpb.ChangeRequest) bool {
	return (in.Passphrase != "" || len(s.opt.Members()) == 1) && s.CheckMembers(ctx) == nil
}

// KeepImpliedMode makes the mode of a lone member manual, if an earlier release has set its passphrase. It is work for
// leading.Run.
func (s *Service) KeepImpliedMode(ctx context.Context) {
	for {
		s.implyMode(ctx)
		if retry.Sleep(ctx, implyEvery) != nil {
			return
		}
	}
}

func (s *Service) implyMode(ctx context.Context) {
	if none := new(encryptionpb.ChangeRequest); s.settings().BypassesPassphrase() && s.mayImplyManual(ctx, none) {
		_, _ = s.Change(ctx, none) // the next look tries again
	}
}
