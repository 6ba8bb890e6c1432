package encryption

import (
	"cmp"
	"context"
	"math"
	"time"

	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/client/encryptionrpc"
	"dfs/internal/wire/encryptionpb"
)

// identityBytesMax bounds a passphrase's encrypted identity, which has about 300 bytes.
const identityBytesMax = 1 << 10

// wrapDatesWait is what a silent member adds to a change of the recovery key. A client waits for at least 3 seconds.
const wrapDatesWait = 2 * time.Second

// wrapDateMax leaves room for later keys, whatever date a node reports.
const wrapDateMax = math.MaxInt64 - 1<<32

// Change implements encryptionpb.EncryptionServer.
func (s *Service) Change(ctx context.Context, in *encryptionpb.ChangeRequest) (*encryptionpb.ChangeResponse, error) {
	if err := s.admitting.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer s.admitting.Release(1)
	if err := checkRecipients(in); err != nil {
		return nil, err
	}
	_, err := s.opt.Rosters.ChangeRoster(ctx, func(r *roster.Roster) error { // proves that this node leads
		_, err := s.apply(r.Encryption, in, time.Now())
		return err
	})
	if err == nil {
		err = s.checkCluster(ctx, in)
	}
	if err != nil || in.CheckOnly {
		return &encryptionpb.ChangeResponse{}, err
	}
	date, err := s.dateFor(ctx, in)
	if err != nil {
		return nil, err
	}
	mayBeManual := s.mayImplyManual(ctx, in)
	r, err := s.opt.Rosters.ChangeRoster(ctx, func(r *roster.Roster) (err error) {
		r.Encryption, err = s.apply(r.Encryption, in, date)
		if mayBeManual && r.Encryption.BypassesPassphrase() {
			r.Encryption.Manual = true
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	s.opt.Log.Info("changed the settings of encryption", "recovery_key", r.Encryption.Recovery, "manual", r.Encryption.Manual,
		"new_passphrase", in.Passphrase != "")
	return &encryptionpb.ChangeResponse{Sequence: r.Sequence}, nil
}

// dateFor returns a date for a new recovery key that the wraps of all running nodes accept. A wrap may be ahead of both
// the clock and the roster, as when a box with a slow clock has got a new configuration.
func (s *Service) dateFor(ctx context.Context, in *encryptionpb.ChangeRequest) (_ time.Time, err error) {
	if in.Recovery == "" || in.Enable {
		return time.Now(), nil
	}
	var latest int64
	if s.opt.LatestDiskDate != nil {
		if latest, err = s.opt.LatestDiskDate(ctx); err != nil {
			return time.Time{}, err
		}
	}
	var addrs []string
	for _, m := range s.opt.Members() {
		addrs = append(addrs, cmp.Or(m.MovedTo, m.Address))
	}
	ctx, cancel := context.WithTimeout(ctx, wrapDatesWait)
	defer cancel()
	for _, m := range encryptionrpc.Members(ctx, s.opt.Dial, addrs) {
		latest = max(latest, m.State.GetRecoveryDate())
	}
	return time.Unix(0, max(time.Now().UnixNano(), min(latest, wrapDateMax)+1)), nil
}

func checkRecipients(in *encryptionpb.ChangeRequest) error {
	if (in.Passphrase == "") != (len(in.PassphraseIdentity) == 0) || len(in.PassphraseIdentity) > identityBytesMax {
		return errors.New(errors.KindInvalid, "a passphrase needs a recipient, and an identity of at most %d bytes", identityBytesMax)
	}
	if in.Enable && in.Recovery == "" {
		return errors.New(errors.KindInvalid, "encryption needs a recovery key")
	}
	for _, public := range []string{in.Recovery, in.Passphrase} {
		if _, err := vault.ParseRecipient(public); public != "" && err != nil {
			return err
		}
	}
	return nil
}

// checkCluster activates the feature even for a check. So a refusal comes before the operator has a new recovery key.
func (s *Service) checkCluster(ctx context.Context, in *encryptionpb.ChangeRequest) error {
	if in.Enable && s.opt.CheckStorageNodes != nil {
		if err := s.opt.CheckStorageNodes(ctx); err != nil {
			return err
		}
	}
	if in.Enable {
		return s.opt.Activate(ctx)
	}
	if in.Mode == encryptionpb.Mode_MODE_MANUAL { // a plain member has no place that hides its secrets
		return s.CheckMembers(ctx)
	}
	return nil
}

// apply returns the settings that follow from a request. old may be nil. date is for a new recovery key.
func (s *Service) apply(old *roster.Encryption, in *encryptionpb.ChangeRequest, date time.Time) (*roster.Encryption, error) {
	var next roster.Encryption
	switch {
	case old == nil && !in.Enable:
		return nil, errNotEnabled()
	case old == nil:
		for _, m := range s.opt.Members() {
			next.Plain = append(next.Plain, m.Incarnation)
		}
	case in.Enable && in.Recovery != old.Recovery:
		return nil, errors.New(errors.KindExist, "encryption is enabled already (see: dfs encryption status); "+
			"to replace the recovery key, run: dfs encryption set --new-recovery-key")
	default:
		next = *old
	}
	next.SetRecovery(cmp.Or(in.Recovery, next.Recovery), date)
	if in.Passphrase != "" {
		next.Passphrase, next.PassphraseIdentity = in.Passphrase, in.PassphraseIdentity
	}
	if in.Mode != encryptionpb.Mode_MODE_UNCHANGED {
		next.Manual = in.Mode == encryptionpb.Mode_MODE_MANUAL
		next.PeersChosen = !next.Manual
	}
	if next.Manual && next.Passphrase == "" {
		return nil, errors.New(errors.KindNotExist, "the manual mode needs a passphrase: add --passphrase")
	}
	return &next, nil
}
