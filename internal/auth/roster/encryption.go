package roster

import "time"

// Encryption is a cluster's settings for encryption at rest. They are part of the Roster, because a node needs them
// before it has a store. They hold no usable secret. A change replaces the whole value.
type Encryption struct {
	Recovery string `json:"recovery"` // the public half of the recovery key
	// RecoveryMade is the vault.Recipient.Made of that key. It is 0 once release 0.5 has changed the Roster.
	RecoveryMade int64 `json:"recovery_made,omitempty"`
	// Manual keeps the secrets with which members unlock each other inside the encryption.
	Manual bool `json:"manual,omitempty"`
	// PeersChosen says that the owner has asked for the other mode, so that a passphrase does not imply Manual.
	PeersChosen bool `json:"peers_chosen,omitempty"`
	// Passphrase and PassphraseIdentity are the fields of a vault.Recipient, or empty.
	Passphrase         string `json:"passphrase,omitempty"`
	PassphraseIdentity []byte `json:"passphrase_identity,omitempty"`
	// Plain has the incarnations of the members that the cluster had when encryption was enabled. No other member may
	// have a plain store.
	Plain []string `json:"plain,omitempty"`
}

// SetRecovery makes a key the recovery key. Its date is later than that of the key before, even if the clock is behind.
func (e *Encryption) SetRecovery(public string, now time.Time) {
	if public != e.Recovery {
		e.Recovery = public
		e.RecoveryMade = max(now.UnixNano(), e.RecoveryMade+1)
	}
}

// forStorage leaves out what a storage node does not need. e may be nil.
func (e *Encryption) forStorage() *Encryption {
	if e == nil {
		return nil
	}
	return &Encryption{Recovery: e.Recovery}
}

// BypassesPassphrase reports whether two members open each other without the passphrase, although the owner has not
// asked for that. e may be nil.
func (e *Encryption) BypassesPassphrase() bool {
	return e != nil && e.Passphrase != "" && !e.Manual && !e.PeersChosen
}
