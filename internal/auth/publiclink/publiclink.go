// Package publiclink defines the addresses by which people without an account read one file or folder, the link's item.
//
// An address holds a random secret, of which the catalog has only the hash. A share sends the secret to the leader, and
// gets a ticket. A node runs each file call that has this ticket with the ids of the link's maker, read-only, and in a
// root that holds nothing but the item. Before each call it checks that the link still works.
//
// Package node/accounts keeps and judges the links, and share/davd serves them.
package publiclink

import (
	"crypto/sha256"
	"encoding/hex"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"dfs/internal/auth/account"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
)

// The limits of links.
const (
	LinksMax           = 2000
	LinksPerAccountMax = 200
	PathBytesMax       = 1024
	DaysMax            = 366
)

// Dir is the path of all addresses below a share's prefix. The secret and the item's name follow.
const Dir = "/.dfs/link/"

var idForm = regexp.MustCompile(`^[0-9a-f]{32}$`)

// Link is what the catalog stores of a link.
type Link struct {
	Maker    string            `json:"maker"`
	UID      uint32            `json:"uid"`  // the maker's
	Path     []byte            `json:"path"` // below account.Root
	Name     []byte            `json:"name"` // of the item in the address, which a move does not change
	IsFolder bool              `json:"folder,omitempty"`
	Made     time.Time         `json:"made"`
	Expires  time.Time         `json:"expires"`
	Password *account.Password `json:"password,omitempty"`
	EndedBy  string            `json:"ended_by,omitempty"` // somebody other than the maker

	// The link works only while each of these is as it was.
	Ino        uint64 `json:"ino"`
	Marks      []byte `json:"marks"`      // a digest of the inodes on the path, with their layout.XattrLinkMark
	Credential []byte `json:"credential"` // CredentialOf the maker
	History    string `json:"history"`    // of the store, which a recovery or a noticed rollback changes
	Generation string `json:"generation"` // of the settings, which changes when all links are ended
}

// IDOf returns the id of the link with a secret. The id may be shown and logged.
func IDOf(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:16])
}

// IsID reports whether text can be a result of IDOf.
func IsID(text string) bool { return idForm.MatchString(text) }

// CredentialOf changes with an account's password, and when its name is given to a new account. Its keys do not count.
func CredentialOf(a account.Account) []byte {
	text := []byte(a.Request)
	if a.Password != nil {
		text = append(text, a.Password.Salt...)
	}
	sum := sha256.Sum256(text)
	return sum[:16]
}

// IsHidden reports whether no link reaches a name. A trash, an unfinished upload, the old version of what is being
// replaced and the tree of snapshots have such names.
func IsHidden(name string) bool {
	return name == ".dfs" || name == ".Trash" || strings.HasPrefix(name, ".dfs-") || strings.HasPrefix(name, ".Trash-")
}

// CheckPath returns an error of KindInvalid unless an item can have the path.
func CheckPath(item string) error {
	switch {
	case !path.IsAbs(item) || path.Clean(item) != item || strings.Contains(item, "\x00"):
		return errors.New(errors.KindInvalid, "the path of a public link must be clean and absolute")
	case len(item) > PathBytesMax:
		return errors.New(errors.KindInvalid, "the path of a public link has at most %d bytes", PathBytesMax)
	case path.Dir(item) == "/": // it holds a trash
		return errors.New(errors.KindInvalid, "a whole home or the shared folder cannot be public: choose a folder in it")
	case slices.ContainsFunc(strings.Split(item, "/"), IsHidden):
		return errors.New(errors.KindInvalid, "the trash, snapshots and unfinished uploads cannot be public")
	}
	return nil
}

// Identity returns the identity under which the nodes run the file calls of a link.
func Identity(id string, maker account.Account, item pki.Item) pki.Identity {
	identity := maker.Identity()
	identity.Name = ticketPrefix + id
	identity.ReadOnly = true
	identity.Item = &item
	return identity
}
