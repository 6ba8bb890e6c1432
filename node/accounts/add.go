package accounts

import (
	"cmp"
	"context"
	"fmt"

	"dfs/fs"
	"dfs/internal/auth/account"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/quota"
	"dfs/internal/wire/accountpb"
	"dfs/internal/wire/quotapb"
	"dfs/node/catalog"
)

// highestKind has the highest uid of the automatic range that an account has ever had.
var highestKind = catalog.Kind[uint32]{
	Prefix: "accounts/highest-uid", Magic: "dfs-account-uid", Format: 1,
	Remedy: "give the next account a uid from 70001 to 99999 that is above those of all earlier ones, with --uid",
}

// addition is one run of Add:
//
//  1. It checks the request against the other accounts and the homes, and changes nothing if it refuses.
//  2. It stores the account without a secret, which reserves the uid.
//  3. It makes the folders, and sets the quota.
//  4. It stores the secret, which completes the account. That fails if another leader has begun an Add since step 2.
//
// After an interruption, the next Add of that name reuses the home of step 3 without --adopt.
type addition struct {
	*service
	in       *accountpb.AddRequest
	account  account.Account
	earlier  entry // under the same name
	others   []account.Account
	reserved uint64 // the version that step 2 has given both entries
	homes    *homes
	warnings []string
}

// Add implements accountpb.AccountsServer.
func (s *service) Add(ctx context.Context, in *accountpb.AddRequest) (*accountpb.AddResponse, error) {
	a := &addition{service: s, in: in, account: account.Account{Name: in.GetName(), Request: in.GetId()}}
	if err := a.checkRequest(); err != nil {
		return nil, err
	}
	if err := s.exclusively(ctx, func() error { return a.run(ctx) }); err != nil {
		return nil, err
	}
	return &accountpb.AddResponse{Account: toWire(a.account), Warnings: a.warnings}, nil
}

func (a *addition) checkRequest() error {
	switch {
	case len(a.in.GetPassword()) == 0 && len(a.in.GetKeys()) == 0:
		return errors.New(errors.KindInvalid, "an account needs a password or a key")
	case !(quota.Amount{Blocks: a.in.GetQuotaBlocks()}).Valid():
		return errors.New(errors.KindInvalid, "a quota is at most 1024P")
	case len(a.in.GetId()) > 64:
		return errors.New(errors.KindInvalid, "the request's id is too long")
	}
	if a.in.Uid != nil {
		if err := account.CheckUID(a.in.GetUid()); err != nil {
			return err
		}
	}
	return account.CheckName(a.in.GetName())
}

func (a *addition) run(ctx context.Context) error {
	if err := a.readAccounts(); err != nil {
		return err
	}
	if old := a.earlier.Value; old.Exists() {
		if isRetry := old.Request != "" && old.Request == a.in.GetId(); !isRetry {
			return errors.New(errors.KindExist, "the account %s exists already; names ignore case", old.Name)
		}
		a.account = old
		return nil
	}
	if err := a.setCredentials(ctx, &a.account, a.in.GetPassword(), a.in.GetKeys()); err != nil {
		return err
	}
	if err := a.withFiles(ctx, func(files fs.FileSystem) error { return a.makeHome(ctx, files) }); err != nil {
		return err
	}
	if blocks := a.in.GetQuotaBlocks(); blocks > 0 {
		request := &quotapb.SetRequest{Path: []byte(account.Home(a.account.Name)), Blocks: &blocks}
		if _, err := a.setQuota(ctx, request); err != nil {
			return errors.New(errors.KindOf(err), "the account was not added, because its quota failed: %w", err)
		}
	}
	if err := a.store(ctx, a.account, a.reserved, highestKind.CheckOp("", a.reserved)); err != nil {
		return err
	}
	a.audit(ctx, "account added", a.account.Name)
	return nil
}

// readAccounts fails while an entry is unreadable, because that account may have any uid.
func (a *addition) readAccounts() error {
	a.earlier.ID = account.ID(a.account.Name)
	for _, e := range accountKind.List(a.replica) {
		switch {
		case e.Err != nil:
			return e.Err
		case e.ID == a.earlier.ID:
			a.earlier = e
		case e.Value.Exists():
			a.others = append(a.others, e.Value)
		}
	}
	if len(a.others) >= account.AccountsMax {
		return errors.New(errors.KindInvalid, "a cluster has at most %d accounts: see dfs user ls", account.AccountsMax)
	}
	return nil
}

func (a *addition) makeHome(ctx context.Context, files fs.FileSystem) (err error) {
	if a.homes, err = readHomes(ctx, files); err != nil {
		return err
	}
	highest := highestKind.Get(a.replica, "")
	if err := a.chooseIDs(highest); err != nil {
		return err
	}
	if err := a.checkUnique(); err != nil {
		return err
	}
	if err := a.activate(ctx); err != nil {
		return err
	}
	if err := a.reserve(ctx, highest); err != nil {
		return err
	}
	if err := a.homes.make(ctx, a.account); err != nil {
		return err
	}
	a.warnings = append(a.warnings, a.homes.warnings(ctx, a.account)...)
	return nil
}

func (a *addition) chooseIDs(highest catalog.Entry[uint32]) error {
	name := a.account.Name
	home, exists := a.homes.entries[name]
	if other := a.homes.otherSpelling(name); other != "" && !exists {
		return errors.New(errors.KindExist, "%q exists, and differs from %s only in case: "+
			"choose another name, or use that spelling with --adopt", account.Home(other), name)
	}
	switch {
	case exists:
		return a.adopt(home)
	case a.in.GetAdopt():
		return errors.New(errors.KindNotExist, "there is no %s to adopt: restore it first, or leave out --adopt",
			account.Home(name))
	case a.in.Uid != nil:
		a.account.UID = a.in.GetUid()
	case highest.Err != nil:
		return highest.Err
	default:
		a.account.UID = max(account.FirstUID-1, highest.Value, a.homes.highestAutomaticUID()) + 1
		if !account.IsAutomatic(a.account.UID) {
			return errors.New(errors.KindInvalid, "the automatic uids end at %d: give one with --uid", account.LastUID)
		}
	}
	a.account.GID = a.account.UID
	return nil
}

func (a *addition) adopt(home fs.Attr) error {
	path := account.Home(a.account.Name)
	isInterrupted := a.earlier.Version != 0 && a.earlier.Value.UID == home.UID
	switch {
	case !isDir(home):
		return errors.New(errors.KindNotDir, "%s exists, and is not a directory: rename it, or choose another name", path)
	case !a.in.GetAdopt() && !isInterrupted:
		return errors.New(errors.KindExist, "%s exists already: "+
			"add --adopt to give its files to this account, or choose another name", path)
	case a.in.Uid != nil && a.in.GetUid() != home.UID:
		return errors.New(errors.KindInvalid, "%s belongs to uid %d: leave out --uid, or change the owner first",
			path, home.UID)
	}
	if err := account.CheckUID(home.UID); err != nil {
		return errors.New(errors.KindInvalid, "%s belongs to uid %d, which no account can have: change its owner first",
			path, home.UID)
	}
	a.account.UID = home.UID
	a.account.GID = home.UID
	if home.GID != account.SharedGID {
		a.account.GID = cmp.Or(home.GID, home.UID)
	}
	return nil
}

func (a *addition) checkUnique() error {
	uid := a.account.UID
	for _, other := range a.others {
		if other.UID == uid {
			return errors.New(errors.KindExist, "uid %d belongs to the account %s", uid, other.Name)
		}
	}
	for name, attr := range a.homes.entries {
		if attr.UID == uid && name != a.account.Name {
			a.warnings = append(a.warnings, fmt.Sprintf("uid %d also owns %q", uid, account.Home(name)))
		}
	}
	return nil
}

// reserve rewrites the highest uid even if that stays, so that a deposed leader cannot add an account meanwhile.
func (a *addition) reserve(ctx context.Context, highest catalog.Entry[uint32]) error {
	highestNow, err := raised(highest, a.account.UID, a.in.Uid != nil)
	if err != nil {
		return err
	}
	put := highestKind.PutOp("", highestNow, highest.Version)
	if err := accountKind.Put(ctx, a.replica, a.earlier.ID, a.account, a.earlier.Version, put); err != nil {
		return err
	}
	a.reserved = accountKind.Get(a.replica, a.earlier.ID).Version
	return nil
}

// raised returns the stored form of the highest uid once an account has uid. Only the remedy replaces an unreadable one.
func raised(highest catalog.Entry[uint32], uid uint32, isChosen bool) ([]byte, error) {
	switch isRemedy := isChosen && account.IsAutomatic(uid); {
	case highest.Err != nil && !isRemedy:
		return highest.Stored, nil
	case account.IsAutomatic(uid):
		return highestKind.Encode(max(highest.Value, uid))
	}
	return highestKind.Encode(highest.Value)
}
