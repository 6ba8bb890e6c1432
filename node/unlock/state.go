package unlock

import (
	"maps"
	"slices"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/parse"
	"dfs/internal/wire/encryptionpb"
)

// handoutRepeatFor is how long further handouts to one address count as the same. An owner whose wrap does not open
// asks at every tick.
const handoutRepeatFor = 2 * time.Second

// handout is the last time that a member got its secret.
type handout struct {
	address      string
	at, repeated time.Time
}

// noteHandout needs mu.
func (u *Unlocker) noteHandout(member, address string) {
	h := u.handouts[member]
	if time.Since(h.repeated) > handoutRepeatFor || parse.Host(h.address) != parse.Host(address) {
		u.opt.Log.Warn("gave a locked member its secret", "member", member, "address", address)
		h = handout{address: address, at: time.Now()}
	}
	h.repeated = time.Now()
	u.handouts[member] = h
}

// State describes the member, from its files.
func (u *Unlocker) State() (*encryptionpb.MemberState, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	s, err := u.observe()
	if err != nil {
		return nil, err
	}
	state := &encryptionpb.MemberState{Node: u.opt.Credentials.Identity().Node, Store: string(s.store),
		Sequence: s.roster.Sequence, SlowCipher: vault.LacksAES()}
	settings := s.roster.Encryption
	if settings == nil {
		return state, nil
	}
	state.Settings = &encryptionpb.Settings{Recovery: settings.Recovery, Manual: settings.Manual,
		HasPassphrase: settings.Passphrase != "", BypassesPassphrase: settings.BypassesPassphrase()}
	state.Recovery = u.opt.Store.RecipientOf(vault.RecoveryWrap)
	state.RecoveryDate = u.opt.Store.DateOf(vault.RecoveryWrap)
	state.Passphrase = settings.Passphrase != "" && u.opt.Store.RecipientOf(vault.PassphraseWrap) == settings.Passphrase
	if len(u.problems) > 0 {
		state.Problem = u.problems[slices.Min(slices.Collect(maps.Keys(u.problems)))].Error()
	} else if s.mayDelete && settings.Passphrase == "" && u.opt.Store.RecipientOf(vault.PassphraseWrap) != "" {
		// The wrap is not removed, because the roster may be an old copy whose recovery key nobody has any more.
		state.Problem = "an earlier passphrase still opens its store; replace it with dfs encryption set --passphrase"
	}
	for _, e := range s.roster.Entries {
		if e.Role == pki.RoleNode && e.Name != state.Node {
			u.describePeer(state, s, e)
		}
	}
	for _, member := range slices.Sorted(maps.Keys(u.handouts)) {
		h := u.handouts[member]
		state.Handouts = append(state.Handouts,
			&encryptionpb.Handout{Member: member, Address: h.address, UnixNanos: h.at.UnixNano()})
	}
	return state, nil
}

func (u *Unlocker) describePeer(state *encryptionpb.MemberState, s situation, peer roster.Entry) {
	hasWrap := u.opt.Store.RecipientOf(peer.Key) != ""
	if hasWrap {
		state.UnlockedBy = append(state.UnlockedBy, peer.Name)
	}
	secrets, _ := u.secretsOf(s, peer.Key) // Problem has such an error
	if !peer.Member && len(secrets) > 0 {
		state.NonMembers = append(state.NonMembers, peer.Name)
	}
	lacksWrap := peer.Member && s.store.IsEncrypted() && !hasWrap
	hasOldSecret := len(secrets) > 1 || len(secrets) == 1 && secrets[0].place != placeFor(s)
	if lacksWrap || hasOldSecret {
		state.Awaits = append(state.Awaits, peer.Name)
	}
}
