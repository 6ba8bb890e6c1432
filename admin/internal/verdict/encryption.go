package verdict

import (
	"cmp"
	"net"
	"slices"
	"strings"
	"time"

	"dfs/blockstore"
	"dfs/internal/auth/vault"
	"dfs/internal/wire/encryptionpb"
	"dfs/pool/report"
)

// The values of Encryption.Mode.
const (
	ModePeers  = "peers"
	ModeManual = "manual"
)

// encrypted is the Directory.Encryption of a vault. The other values are those of vault.State.
const encrypted = string(report.Encrypted)

// Encryption describes a cluster's encryption at rest. It has no secret.
type Encryption struct {
	// Mode is peers or manual. It is empty, like the next two fields, if no member has reported the settings.
	Mode       string `json:"mode,omitempty"`
	Recovery   string `json:"recovery,omitempty"` // the public half of the recovery key
	Passphrase bool   `json:"passphrase,omitempty"`
	// Directories lists the members' stores and then, if the leader has reported them, the pool disks.
	Directories []Directory `json:"directories"`
	// DisksUnknown says that there is a leader, but that it has not reported the pool disks.
	DisksUnknown bool `json:"disks_unknown,omitempty"`
	// Notes lists the limits that the operator may have chosen, and that are therefore no warnings.
	Notes []Warning `json:"notes,omitempty"`
	// Unlocks has the latest for each two members, as far as the giver has run since, and replies. The newest is first.
	Unlocks []Unlock `json:"unlocks,omitempty"`
}

// Directory is a member's store or a pool disk.
type Directory struct {
	Node    string `json:"node"`
	Address string `json:"address,omitempty"` // of a store's member
	Disk    string `json:"disk,omitempty"`    // the id of a pool disk
	Path    string `json:"path,omitempty"`    // of a pool disk
	// Encryption is encrypted, admitted or plain. It is empty if it is unknown.
	Encryption string `json:"encryption,omitempty"`
	// State is locked or unlocked. It is empty unless the directory is encrypted and its node has reported on it.
	State string `json:"state,omitempty"`

	// What opens an encrypted directory. These are unknown for a locked store.
	Members    []string `json:"unlocked_by,omitempty"`
	Passphrase bool     `json:"passphrase,omitempty"`
	Recovery   string   `json:"recovery,omitempty"` // the public half of the key
}

// Unlock says that a member has given a locked member its secret.
type Unlock struct {
	Node string    `json:"node"`
	By   string    `json:"by"`
	From string    `json:"from"` // the IP address of the locked member's connection
	Time time.Time `json:"time"` // on the giver's clock
}

// StateText says in a few words whether the directory is encrypted and locked.
func (d Directory) StateText() string {
	switch {
	case d.Encryption == string(vault.Plain):
		return "not encrypted"
	case d.Encryption == string(vault.Admitted):
		return "not encrypted by dfs"
	case d.State != "":
		return d.Encryption + ", " + d.State
	}
	return cmp.Or(d.Encryption, "unknown")
}

// Openers lists, for people, who can unlock a directory. It is empty for one that is not known to be encrypted.
func (e *Encryption) Openers(d Directory) string {
	if d.Encryption != encrypted {
		return ""
	}
	openers := slices.Clone(d.Members)
	if d.Disk != "" {
		openers = append(openers, "the leader")
	}
	if d.Passphrase {
		openers = append(openers, "the passphrase")
	}
	switch d.Recovery {
	case "":
	case e.Recovery:
		openers = append(openers, "the recovery key")
	default:
		openers = append(openers, "another recovery key")
	}
	return cmp.Or(strings.Join(openers, ", "), "unknown")
}

// MayBeEncrypted reports whether the members are worth asking for their MemberStates. A member that has restarted
// without a majority may not have applied the feature yet.
func (f *Figures) MayBeEncrypted() bool {
	return f.hasEncryptionFeature() || f.Leader == nil && f.Commands.TLS
}

func (f *Figures) hasEncryptionFeature() bool {
	return slices.ContainsFunc(f.Members.Replying(), func(n Node) bool {
		return n.Details.ActiveFeatures.Has(blockstore.FeatureEncryption)
	})
}

// newestSettings returns nil if no member knows of any.
func newestSettings(states []*encryptionpb.MemberState) *encryptionpb.Settings {
	var newest *encryptionpb.MemberState
	for _, s := range states {
		if s.GetSettings() != nil && s.GetSequence() >= newest.GetSequence() {
			newest = s
		}
	}
	return newest.GetSettings()
}

// encryptionOf returns nil for a cluster without any sign of encryption.
func encryptionOf(f *Figures) *Encryption {
	settings := newestSettings(f.MemberStates)
	isUnreported := f.hasEncryptionFeature() && len(f.MemberStates) == 0
	if settings == nil && !isUnreported && len(f.Members.In(StateLocked)) == 0 {
		return nil
	}
	e := &Encryption{Recovery: settings.GetRecovery(), Passphrase: settings.GetHasPassphrase(), Unlocks: unlocksOf(f)}
	e.DisksUnknown = f.Leader != nil && !f.HasPoolReport
	switch {
	case settings.GetManual():
		e.Mode = ModeManual
	case settings != nil:
		e.Mode = ModePeers
	}
	for _, n := range f.Members {
		e.Directories = append(e.Directories, storeOf(n, f.memberState(n.ID)))
	}
	for _, n := range f.PoolNodes {
		for _, d := range n.Disks {
			e.Directories = append(e.Directories, diskOf(n.ID, d))
		}
	}
	e.Notes = encryptionNotes(f, e)
	return e
}

// memberState returns nil for a member that has not reported.
func (f *Figures) memberState(id string) *encryptionpb.MemberState {
	for _, s := range f.MemberStates {
		if s.GetNode() == id {
			return s
		}
	}
	return nil
}

func storeOf(n Node, s *encryptionpb.MemberState) Directory {
	d := Directory{Node: n.ID, Address: n.Address, Encryption: s.GetStore()}
	switch {
	case n.State == StateLocked:
		d.Encryption, d.State = encrypted, string(vault.Locked)
	case vault.State(s.GetStore()).IsEncrypted():
		d.Encryption, d.State = encrypted, s.GetStore()
		d.Members, d.Passphrase, d.Recovery = s.GetUnlockedBy(), s.GetPassphrase(), s.GetRecovery()
	}
	return d
}

func diskOf(node string, disk report.Disk) Directory {
	d := Directory{Node: node, Disk: disk.ID, Path: disk.Path, Encryption: string(disk.Encryption), Recovery: disk.Recovery}
	switch {
	case disk.State == report.Locked:
		d.Encryption, d.State = encrypted, string(vault.Locked)
	case d.Encryption == encrypted && disk.State.Readable():
		d.State = string(vault.Unlocked)
	}
	return d
}

func unlocksOf(f *Figures) (unlocks []Unlock) {
	for _, giver := range f.MemberStates {
		for _, h := range giver.GetHandouts() {
			host, _, _ := net.SplitHostPort(h.GetAddress()) // "" for an address without a port
			unlocks = append(unlocks, Unlock{Node: h.GetMember(), By: giver.GetNode(), From: cmp.Or(host, h.GetAddress()),
				Time: time.Unix(0, h.GetUnixNanos()).UTC()})
		}
	}
	slices.SortStableFunc(unlocks, func(a, b Unlock) int { return b.Time.Compare(a.Time) })
	return unlocks
}
