package lockserver

import (
	"context"

	"dfs/internal/base/errors"
	"dfs/internal/base/share"
)

// fileLocksDefault is the default of TableOptions.FileLocksMax.
const fileLocksDefault = 1 << 16

// fileShares divides a session's file locks among the holders that its requests name (share.WithHolder). All thin
// clients of a node use one session, so the server's limit alone would let one of them take every lock.
type fileShares struct {
	ledger   *share.Ledger
	accounts map[ownedFile]*fileAccount
}

type ownedFile struct {
	id    LockID
	owner uint64
}

// fileAccount is what one owner's use of one file costs its holder.
type fileAccount struct {
	holder          string
	locks, requests int64
}

func newFileShares() *fileShares {
	return &fileShares{ledger: share.NewLedger(fileLocksDefault), accounts: map[ownedFile]*fileAccount{}}
}

// chargeFileRequest counts a request for l until done is called. Beyond the share it refuses what could add a lock.
func (c *SessionClerk) chargeFileRequest(ctx context.Context, id LockID, l FileLock) (done func(), err error) {
	holder, ok := share.HolderOf(ctx)
	if !ok {
		return func() {}, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s, key, file := c.files.shares, ownedFile{id, l.Owner}, fileLocks{held: c.files.held[id]}
	if l.Type == FileUnlock && !file.cuts(fileOwner{owner: l.Owner}, l) {
		s.ledger.Add(holder, 1)
	} else if !s.ledger.Take(holder, 1) {
		return nil, errors.New(errors.KindNoLocks, "this client has %d file locks, which is its share of the node's",
			s.ledger.Held(holder))
	}
	account := s.accounts[key]
	if account == nil {
		account = &fileAccount{holder: holder}
		s.accounts[key] = account
	}
	account.requests++
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		s.ledger.Add(holder, -1)
		account.requests--
		s.recount(key, c.files.held[id])
	}, nil
}

// recount updates an account from the locks that the session holds on its file.
func (s *fileShares) recount(key ownedFile, held []fileHold) {
	account := s.accounts[key]
	if account == nil {
		return
	}
	var locks int64
	for _, h := range held {
		if h.owner == key.owner {
			locks++
		}
	}
	s.ledger.Add(account.holder, locks-account.locks)
	if account.locks = locks; locks == 0 && account.requests == 0 {
		delete(s.accounts, key)
	}
}
