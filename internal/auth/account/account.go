// Package account defines the household's accounts, their passwords and the tickets of their logins.
//
// An account is a uid with a home in Root. A share's certificate alone gives no access to files. The share sends a
// user's password or key to the leader, and gets a ticket. A node runs each file call that has a valid ticket with the
// account's ids, and confines the call to the home and the shared folder. Within those, file permissions decide.
//
// Each change of an account replaces its secret, which voids its tickets.
package account

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
)

const (
	// Root holds the homes and the shared folder. It is the root of a share with accounts.
	Root = "/home"

	// The range of automatic uids lies above the uids of Linux's users, and below those of containers.
	FirstUID, LastUID = SharedGID + 1, 99999

	// AccountsMax is the greatest number of accounts in a cluster.
	AccountsMax = 256

	// identityPrefix marks the identity of an account. A certificate's name cannot contain a colon.
	identityPrefix = "account:"
)

// Account is what the catalog stores of an account.
type Account struct {
	Name     string    `json:"name"`
	UID      uint32    `json:"uid"`
	GID      uint32    `json:"gid"`
	Password *Password `json:"password,omitempty"`
	Keys     []Key     `json:"keys,omitempty"`
	// Secret signs the tickets. It is empty until the home is complete, and the account does not count until then.
	Secret  []byte `json:"secret,omitempty"`
	Request string `json:"request"` // the id of the request that has added the account
}

// Exists is false for the zero Account, and for one that is not complete.
func (a Account) Exists() bool { return len(a.Secret) > 0 }

// Validate keeps a stored account from acting as root.
func (a Account) Validate() error {
	if a.GID == 0 {
		return errors.New(errors.KindInvalid, "an account cannot have root's group")
	}
	if err := CheckUID(a.UID); err != nil {
		return err
	}
	return CheckName(a.Name)
}

// Identity returns the identity under which the nodes run the account's file calls.
func (a Account) Identity() pki.Identity {
	return pki.Identity{Role: pki.RoleClient, Name: identityPrefix + a.Name,
		UID: a.UID, GID: a.GID, Groups: []uint32{SharedGID}, Subtree: Root}
}

// TopsOf returns the entries of Root that an account's identity may use, whatever the permissions of the others are:
// its home, and then the shared folder. It returns nil for any other identity.
func TopsOf(id pki.Identity) []string {
	name, isAccount := strings.CutPrefix(id.Name, identityPrefix)
	if !isAccount {
		return nil
	}
	return []string{name, Shared}
}

// Home returns the path of an account's home in the cluster.
func Home(name string) string { return path.Join(Root, name) }

// ID returns the spelling under which names are compared. Phones capitalise what is typed, and add a space.
func ID(name string) string { return strings.ToLower(strings.TrimSpace(name)) }

var (
	nameForm = regexp.MustCompile(`^[A-Za-z]([A-Za-z0-9._-]{0,30}[A-Za-z0-9_])?$`)
	// reservedNames belong to Linux, to the common folder and to sections of smb.conf.
	reservedNames = []string{"root", "nobody", Shared, "global", "homes", "household", "printers"}
)

// CheckName returns an error of KindInvalid unless an account can have the name.
func CheckName(name string) error {
	switch {
	case !nameForm.MatchString(name):
		return errors.New(errors.KindInvalid, "the name %.40q is not valid: use up to 32 letters from a to z, "+
			"digits, dots, dashes and underscores; begin with a letter, and do not end with a dot or a dash", name)
	case slices.Contains(reservedNames, ID(name)):
		return errors.New(errors.KindInvalid, "the name %q is reserved: choose another", name)
	}
	return nil
}

// IsAutomatic reports whether uid lies in the range of automatic uids.
func IsAutomatic(uid uint32) bool { return FirstUID <= uid && uid <= LastUID }

// ErrPlain is the refusal to let passwords or tickets cross a network without TLS.
func ErrPlain() error {
	return errors.New(errors.KindNotSupported, "a cluster without TLS cannot protect accounts, "+
		"so they work only on loopback: move to TLS with dfs secure")
}

// CheckUID returns an error of KindInvalid unless an account can have the uid.
func CheckUID(uid uint32) error {
	const nobody, noID16 = 65534, 1<<16 - 1
	switch uid {
	case 0:
		return errors.New(errors.KindInvalid, "an account cannot have uid 0, because a share never acts as root")
	case nobody, noID16, noID, SharedGID:
		return errors.New(errors.KindInvalid, "uid %d is reserved: choose another", uid)
	}
	return nil
}
