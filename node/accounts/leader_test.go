package accounts

import (
	"context"
	stderrors "errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/auth/access"
	"dfs/internal/auth/account"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/wire/accountpb"
	"dfs/internal/wire/quotapb"
	"dfs/node/catalog"
	"dfs/tests/support/expect"
	"dfs/tests/support/fstest"
	"dfs/wal"
)

const (
	password = "correct horse"
	// publicKey lets most tests do without the time of a hash.
	publicKey = "a public key"
)

// memoryReplica applies commands to a state in memory, and keeps their log.
type memoryReplica struct {
	mu    sync.Mutex
	state *blockstore.State
	log   []blockstore.Command
}

func (r *memoryReplica) apply(cmd blockstore.Command) blockstore.Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.log = append(r.log, cmd)
	result, _ := r.state.Apply(r.state.Applied()+1, cmd)
	return result
}

func (r *memoryReplica) View(f func(*blockstore.State, uint64)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(r.state, r.state.Applied())
}

// catchUp applies the commands that r lacks.
func (r *memoryReplica) catchUp(with *memoryReplica) {
	for _, cmd := range with.log[len(r.log):] {
		r.apply(cmd)
	}
}

// leader is the service on a catalog and a file system in memory.
type leader struct {
	*testing.T
	*memoryReplica
	service *service
	files   *fs.Server // nil for a catalog alone
	disk    *fstest.Disk
	quotas  map[string]int64
	audit   strings.Builder
	// step runs each change that the service makes.
	step func(name string, change func() error) error
}

func newCatalogLeader(t *testing.T) *leader {
	l := &leader{T: t, memoryReplica: &memoryReplica{state: blockstore.NewState()}, quotas: map[string]int64{}}
	l.interruptNothing()
	l.apply(blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(blockstore.SupportedFeatures)})
	l.service = l.newService()
	return l
}

func newLeader(t *testing.T) *leader { return newLeaderWithBlocks(t, 1<<20) }

func newLeaderWithBlocks(t *testing.T, blocks uint64) *leader {
	l := newCatalogLeader(t)
	l.files = expect.Value(fs.New(fs.Options{OrphanInterval: -1, RootMode: 0o755}))
	l.disk = fstest.NewDisk(blocks)
	store := l.disk.Open()
	log := expect.Value(wal.NewWriter(store, wal.Options{}))
	clerk := fstest.NewLocks().NewClerk(store, l.files)
	l.must(l.files.Attach(t.Context(), fs.Backend{Store: store, Clerk: clerk, Log: log}))
	t.Cleanup(func() { _ = stderrors.Join(l.files.Close(context.Background()), log.Close()) })
	return l
}

// newService is the service of another term.
func (l *leader) newService() *service {
	return newService(node{replica: l, activate: l.activate, withFiles: l.withFiles, setQuota: l.setQuota,
		log: slog.New(slog.NewTextHandler(&l.audit, nil))})
}

func (l *leader) interruptNothing() {
	l.step = func(_ string, change func() error) error { return change() }
}

func (*leader) ProveLeadership(context.Context) error { return nil }

func (l *leader) Propose(_ context.Context, cmd blockstore.Command) (result blockstore.Result, _ error) {
	err := l.step("commit", func() error {
		result = l.apply(cmd)
		return nil
	})
	return result, err
}

func (l *leader) activate(context.Context) error {
	return l.step("activate", func() error {
		return l.apply(blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(blockstore.FeatureAccounts)}).Err
	})
}

func (l *leader) withFiles(ctx context.Context, work func(fs.FileSystem) error) error {
	if err := work(steppedFiles{l.files, l}); err != nil {
		return err
	}
	return l.step("sync", func() error { return l.files.SyncMount(ctx) })
}

func (l *leader) setQuota(_ context.Context, in *quotapb.SetRequest) (*quotapb.Quota, error) {
	return nil, l.step("quota", func() error {
		l.quotas[string(in.GetPath())] = in.GetBlocks()
		return nil
	})
}

// steppedFiles makes a step of each change.
type steppedFiles struct {
	fs.FileSystem
	l *leader
}

func (f steppedFiles) Mkdir(ctx context.Context, c *fs.Caller, dir fs.Ino, name string, mode uint32) (e fs.Entry, _ error) {
	err := f.l.step("mkdir", func() (err error) {
		e, err = f.FileSystem.Mkdir(ctx, c, dir, name, mode)
		return err
	})
	return e, err
}

func (f steppedFiles) SetAttr(ctx context.Context, c *fs.Caller, ino fs.Ino, h fs.Handle, a fs.SetAttr) (e fs.Entry, _ error) {
	err := f.l.step("setattr", func() (err error) {
		e, err = f.FileSystem.SetAttr(ctx, c, ino, h, a)
		return err
	})
	return e, err
}

func (f steppedFiles) SetXattr(ctx context.Context, c *fs.Caller, ino fs.Ino, name string, value []byte, flags uint32) error {
	return f.l.step("setxattr", func() error { return f.FileSystem.SetXattr(ctx, c, ino, name, value, flags) })
}

func (f steppedFiles) Rename(ctx context.Context, c *fs.Caller, dir fs.Ino, from string, into fs.Ino, to string, flags uint32) error {
	return f.l.step("rename", func() error { return f.FileSystem.Rename(ctx, c, dir, from, into, to, flags) })
}

func (l *leader) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func (l *leader) wantError(err error, kind errors.Kind, text string) {
	l.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		l.Errorf("got %v, want an error of kind %v with %q", err, kind, text)
	}
}

func (l *leader) as(role pki.Role, name string) context.Context {
	return access.WithCaller(l.Context(), pki.Peer{Role: role, Name: name})
}

func (l *leader) admin() context.Context { return l.as(pki.RoleAdmin, "admin@desk") }
func (l *leader) share() context.Context { return l.as(pki.RoleShare, "share@box") }

func keyOf(publicKey, comment string) *accountpb.Key {
	return &accountpb.Key{Fingerprint: account.Fingerprint([]byte(publicKey)), Comment: comment}
}

// add gives the request a key, unless it has credentials.
func (l *leader) add(in *accountpb.AddRequest) (*accountpb.AddResponse, error) {
	if in.Password == nil && in.Keys == nil {
		in.Keys = []*accountpb.Key{keyOf(publicKey, "")}
	}
	return l.service.Add(l.admin(), in)
}

func (l *leader) wantUID(in *accountpb.AddRequest, uid uint32) {
	l.Helper()
	reply, err := l.add(in)
	if err != nil || reply.GetAccount().GetUid() != uid {
		l.Fatalf("adding %s: %v, %v; want the uid %d", in.GetName(), reply, err, uid)
	}
}

// put stores an account that has publicKey, without a home.
func (l *leader) put(name string, uid uint32, hash *account.Password) {
	a := account.Account{Name: name, UID: uid, GID: uid, Password: hash,
		Keys: []account.Key{{Fingerprint: account.Fingerprint([]byte(publicKey))}}}
	l.must(l.service.store(l.Context(), a, 0))
}

func (l *leader) remove(name string) error {
	_, err := l.service.Remove(l.admin(), &accountpb.NameRequest{Name: name})
	return err
}

func (l *leader) list() []*accountpb.Account {
	return expect.Value(l.service.List(l.admin(), nil)).GetAccounts()
}

func (l *leader) logInWithKey(name string) (*accountpb.Login, error) {
	return l.service.LogIn(l.share(), &accountpb.LogInRequest{Name: []byte(name), PublicKey: []byte(publicKey)})
}

func (l *leader) overwrite(key string, value []byte) {
	l.must(catalog.Commit(l.Context(), l, blockstore.CatalogOp{
		Action: blockstore.CatalogPut, Key: key, Value: value, IfVersion: blockstore.AnyVersion}))
}

func (l *leader) lookup(path string) fs.Ino {
	at := fs.RootIno
	for name := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '/' }) {
		at = expect.Value(l.files.Lookup(l.Context(), superuser, at, name)).Attr.Ino
	}
	return at
}

func (l *leader) mkdir(parent, name string, f folder) {
	e := expect.Value(l.files.Mkdir(l.Context(), superuser, l.lookup(parent), name, 0))
	expect.Value(l.files.SetAttr(l.Context(), superuser, e.Attr.Ino, 0, fs.SetAttr{UID: &f.uid, GID: &f.gid, Mode: &f.mode}))
}

// homes describes the entries of /home, as in "anna 70001:70001 700".
func (l *leader) homes() string {
	entries := expect.Value(readHomes(l.Context(), l.files)).entries
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		a := entries[name]
		parts = append(parts, fmt.Sprintf("%s %d:%d %o", name, a.UID, a.GID, a.Mode&0o7777))
	}
	return strings.Join(parts, ", ")
}

func (l *leader) wantHomes(want string) {
	l.Helper()
	if got := l.homes(); got != want {
		l.Errorf("/home has %q, want %q", got, want)
	}
}
