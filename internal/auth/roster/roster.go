// Package roster holds the list of a cluster's enrolled keys, tokens and CAs, and decides from it whom a node accepts.
//
// The replicated catalog has the current Roster. Each node also keeps the newest Roster that it has seen in a file,
// because its state may be older after a restart, and is empty while it joins. A node's knowledge therefore never
// goes back. For keys that were enrolled after its Roster, a node relies on vouchers; see Vouch.
package roster

import (
	"crypto/x509"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/jsonfile"
)

// The limits of a Roster.
const (
	EntriesMax = 1024
	TokensMax  = 128
	CAsMax     = 8 // the current CA and its predecessors
)

const (
	// File is the name of a node's copy in its credentials directory.
	File = "roster.json"

	fileMagic = "dfs-roster"
	version   = 1
	// encryptedVersion is that of a File with Encryption. An older dfs would ignore the field, and store plain data.
	encryptedVersion = 2
)

// Roster is one version of the list. Only the maker of a Roster or of a Clone may modify it.
type Roster struct {
	Head
	Entries []Entry `json:"entries"`
	Tokens  []Token `json:"tokens,omitempty"`
}

// Head is the part of a Roster that has a fixed size.
type Head struct {
	Cluster  string `json:"cluster"`  // pki.Identity.Cluster
	Sequence uint64 `json:"sequence"` // counts the changes; a founder's Roster has 1
	Trust    Trust  `json:"trust"`

	Encryption *Encryption `json:"encryption,omitempty"` // nil unless it is enabled
}

// Grant is what a token allows, and what an enrolled key may do. The fields are those of pki.Identity.
type Grant struct {
	Role     pki.Role `json:"role"`
	UID      uint32   `json:"uid,omitempty"`
	GID      uint32   `json:"gid,omitempty"`
	Groups   []uint32 `json:"groups,omitempty"`
	Subtree  string   `json:"subtree,omitempty"`
	ReadOnly bool     `json:"read_only,omitempty"`
}

// Identity returns the identity of a holder of g. A node's name is its id.
func (g Grant) Identity(cluster, name string) pki.Identity {
	id := pki.Identity{
		Cluster: cluster, Name: name, Role: g.Role,
		UID: g.UID, GID: g.GID, Groups: g.Groups, Subtree: g.Subtree, ReadOnly: g.ReadOnly,
	}
	if g.Role.IsServer() {
		id.Node = name
	}
	return id
}

// Entry is an enrolled key. A renewal keeps the key, so deleting the Entry revokes all its certificates.
type Entry struct {
	Name string `json:"name"` // unique: a node id, or ROLE@HOST
	Key  string `json:"key"`  // unique: the fingerprint
	Grant
	Node     string    `json:"node,omitempty"`  // the node that holds the key: set for a node and for its admin identity
	Host     string    `json:"host,omitempty"`  // set for a share whose Name has a number: the HOST that it has asked for
	Token    string    `json:"token,omitempty"` // hash of the token that was used; "" for a founder
	Enrolled time.Time `json:"enrolled"`

	// The newest certificate.
	Expires time.Time `json:"expires"`
	Issuer  string    `json:"issuer"` // fingerprint of the CA

	// Member is set once a node was seen in the cluster. Such a node loses its keys when it is no member any more.
	Member bool `json:"member,omitempty"`
	// Replaced is the incarnation of a lost data directory whose successor keeps the key. It does not set Member.
	Replaced string `json:"replaced,omitempty"`
}

// Token is the cluster's record of a token.
type Token struct {
	Hash string `json:"hash"`
	Grant
	Creator string    `json:"creator"`
	Expires time.Time `json:"expires"`
	Uses    int       `json:"uses"` // allowed
	Used    int       `json:"used"`
}

// Usable reports whether t can still enrol a key.
func (t Token) Usable(now time.Time) bool { return t.Used < t.Uses && now.Before(t.Expires) }

var nameForm = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// CheckName returns an error of KindInvalid unless name can be a node id or the HOST in an Entry's name.
func CheckName(name string) error {
	if !nameForm.MatchString(name) {
		return errors.New(errors.KindInvalid,
			"the name %.80q is not valid: use up to 63 letters, digits, dots, dashes and underscores, such as box2", name)
	}
	return nil
}

// Clone returns a copy whose lists and elements may be modified.
func (r *Roster) Clone() *Roster {
	return &Roster{Head: r.Head, Entries: slices.Clone(r.Entries), Tokens: slices.Clone(r.Tokens)}
}

// WithoutTokens returns a copy with no more than a storage node needs.
func (r *Roster) WithoutTokens() *Roster {
	keys := &Roster{Head: r.Head, Entries: slices.Clone(r.Entries)}
	keys.Encryption = r.Encryption.forStorage()
	for i := range keys.Entries {
		keys.Entries[i].Token = ""
	}
	return keys
}

// Named returns the entry with that name, or nil.
func (r *Roster) Named(name string) *Entry {
	return find(r.Entries, func(e *Entry) bool { return e.Name == name })
}

// WithKey returns the entry of a key, or nil.
func (r *Roster) WithKey(key pki.Fingerprint) *Entry {
	text := key.String()
	return find(r.Entries, func(e *Entry) bool { return e.Key == text })
}

// AdminOf returns the entry of a node's admin identity, or nil.
func (r *Roster) AdminOf(node string) *Entry {
	return find(r.Entries, func(e *Entry) bool { return node != "" && e.Node == node && e.Role == pki.RoleAdmin })
}

// Token returns the token with that hash, or nil.
func (r *Roster) Token(hash string) *Token {
	return find(r.Tokens, func(t *Token) bool { return t.Hash == hash })
}

func find[T any](list []T, match func(*T) bool) *T {
	for i := range list {
		if match(&list[i]) {
			return &list[i]
		}
	}
	return nil
}

// Load reads File in dir.
func Load(dir string) (*Roster, error) {
	file := filepath.Join(dir, File)
	data, err := pki.ReadSecret(file)
	if errors.Is(err, errors.KindNotExist) {
		return nil, errors.New(errors.KindNotExist, "the file %s is missing: copy it from another node", file)
	}
	if err != nil {
		return nil, err
	}
	r, err := Decode(data)
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "the file %s: %w; copy it from another node", file, err)
	}
	return r, nil
}

// Decode parses the content of File.
func Decode(data []byte) (*Roster, error) {
	r := new(Roster)
	if err := jsonfile.Decode(data, fileMagic, encryptedVersion, r); err != nil {
		return nil, err
	}
	_, _, err := r.Trust.Parse()
	return r, err
}

// Encode returns the content of File.
func (r *Roster) Encode() ([]byte, error) {
	if r.Encryption != nil {
		return jsonfile.Encode(fileMagic, encryptedVersion, r)
	}
	return jsonfile.Encode(fileMagic, version, r)
}

// Save replaces File in dir atomically.
func (r *Roster) Save(dir string) error {
	data, err := r.Encode()
	if err != nil {
		return err
	}
	return pki.WriteSecret(filepath.Join(dir, File), data)
}

// Issued records cert as the entry's newest certificate.
func (e *Entry) Issued(cert *x509.Certificate, issuer pki.Fingerprint) {
	e.Key, e.Expires, e.Issuer = pki.FingerprintOf(cert).String(), cert.NotAfter.UTC(), issuer.String()
}
