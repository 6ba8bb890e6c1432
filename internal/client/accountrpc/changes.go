package accountrpc

import (
	"context"
	"crypto/rand"

	"dfs/internal/auth/account"
	"dfs/internal/wire/accountpb"
)

// Account is what an administrator sees of an account. Its JSON is part of dfs user ls --json.
type Account struct {
	Name        string        `json:"name"`
	UID         uint32        `json:"uid"`
	GID         uint32        `json:"gid"`
	HasPassword bool          `json:"has_password"`
	Keys        []account.Key `json:"keys"`
	Error       string        `json:"error,omitempty"` // why the account is unreadable
}

// Addition describes a new account. It needs a password or a key.
type Addition struct {
	Name        string
	UID         *uint32 // nil: an automatic one, or that of the adopted home
	Adopt       bool
	QuotaBlocks int64 // 0: none, or that of the adopted home
	Password    []byte
	Keys        []account.Key
}

// Change describes a change of the account with that name.
type Change struct {
	Name      string
	Password  []byte // empty: unchanged
	AddKeys   []account.Key
	RemoveKey string // a fingerprint or a comment
}

func accountOf(a *accountpb.Account) Account {
	out := Account{Name: a.GetName(), UID: a.GetUid(), GID: a.GetGid(), HasPassword: a.GetHasPassword(),
		Keys: []account.Key{}, Error: a.GetError()}
	for _, k := range a.GetKeys() {
		out.Keys = append(out.Keys, account.Key{Fingerprint: k.GetFingerprint(), Comment: k.GetComment()})
	}
	return out
}

func keysToWire(keys []account.Key) (out []*accountpb.Key) {
	for _, k := range keys {
		out = append(out, &accountpb.Key{Fingerprint: k.Fingerprint, Comment: k.Comment})
	}
	return out
}

// Add adds an account with its home, and activates accounts if needed. The warnings are about existing folders.
func (c *Client) Add(ctx context.Context, a Addition) (_ Account, warnings []string, _ error) {
	reply, err := ask(ctx, c, accountpb.AccountsClient.Add, &accountpb.AddRequest{Id: rand.Text(), Name: a.Name,
		Uid: a.UID, Adopt: a.Adopt, QuotaBlocks: a.QuotaBlocks, Password: a.Password, Keys: keysToWire(a.Keys)})
	return accountOf(reply.GetAccount()), reply.GetWarnings(), err
}

// List returns the accounts, sorted by name.
func (c *Client) List(ctx context.Context) (list []Account, _ error) {
	reply, err := ask(ctx, c, accountpb.AccountsClient.List, &accountpb.Empty{})
	for _, a := range reply.GetAccounts() {
		list = append(list, accountOf(a))
	}
	return list, err
}

// Change changes an account's password or keys, and ends its logins.
func (c *Client) Change(ctx context.Context, change Change) (Account, error) {
	reply, err := ask(ctx, c, accountpb.AccountsClient.Change, &accountpb.ChangeRequest{Name: change.Name,
		Password: change.Password, AddKeys: keysToWire(change.AddKeys), RemoveKey: change.RemoveKey})
	return accountOf(reply), err
}
