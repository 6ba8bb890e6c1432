package filerpc_test

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"dfs/fileserver/snapview"
	"dfs/fs"
	"dfs/fs/filerpc"
	"dfs/internal/auth/access"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/filepb"
	"dfs/tests/support/filetest"
	"dfs/tests/support/fstest"
	"dfs/tests/support/historytest"
)

var (
	ann   = pki.Identity{Name: "ann", Role: pki.RoleClient, UID: 1000, GID: 100, Groups: []uint32{7}, Subtree: "/users/ann"}
	bob   = pki.Identity{Name: "bob", Role: pki.RoleClient, UID: 1001, GID: 100}
	admin = pki.Identity{Name: "boss", Role: pki.RoleAdmin}
	root  = &fs.Caller{}
)

// home is a file service over this tree, in which everybody may read and write everything:
//
//	/secret  /outside/  /outside/file  /users/ann/  /users/ann/dir/  /users/ann/dir/file
type home struct {
	*service
	ino map[string]fs.Ino
}

func sharedSecret() []byte { return []byte("known to the nodes") }

func newHome(t *testing.T) *home {
	h := &home{serve(t, filerpc.Options{Secret: sharedSecret, StopWait: time.Nanosecond}), map[string]fs.Ino{"/": fs.RootIno}}
	for _, node := range []struct {
		key, dir, name string
		isDir          bool
	}{
		{"secret", "/", "secret", false}, {"outside", "/", "outside", true}, {"outside/file", "outside", "file", false},
		{"users", "/", "users", true}, {"ann", "users", "ann", true}, {"dir", "ann", "dir", true}, {"file", "dir", "file", false},
	} {
		var e fs.Entry
		var err error
		if node.isDir {
			e, err = h.files.Mkdir(ctx, root, h.ino[node.dir], node.name, 0o777)
		} else {
			e, err = h.files.Mknod(ctx, root, h.ino[node.dir], node.name, 0o666, 0)
		}
		must(t, err)
		h.ino[node.key] = e.Attr.Ino
	}
	return h
}

// identified gives the caller of ctx a certificate, and keeps its address.
func identified(ctx context.Context, id pki.Identity) context.Context {
	from, _ := peer.FromContext(ctx)
	ctx = access.WithCaller(ctx, pki.Peer{Identity: id})
	certified, _ := peer.FromContext(ctx)
	certified.Addr = from.Addr
	return ctx
}

type identifiedStream struct {
	grpc.ServerStream
	id pki.Identity
}

func (s identifiedStream) Context() context.Context {
	return identified(s.ServerStream.Context(), s.id)
}

// listen serves rpc on a port on which every caller has the certificate id.
func listen(t *testing.T, rpc *filerpc.Server, id pki.Identity) (addr string, stop func()) {
	g := grpc.NewServer(append(cluster.ServerOptions(nil),
		grpc.ChainUnaryInterceptor(func(ctx context.Context, r any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			return next(identified(ctx, id), r)
		}),
		grpc.ChainStreamInterceptor(func(srv any, s grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			return next(srv, identifiedStream{s, id})
		}))...)
	rpc.Register(g)
	historytest.Register(g)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	go func() { _ = g.Serve(l) }()
	t.Cleanup(g.Stop)
	return l.Addr().String(), g.Stop
}

func dialRemote(t *testing.T, addrs ...string) *filerpc.Remote {
	r, err := filetest.Dial(ctx, addrs, 30*time.Second)
	must(t, err)
	t.Cleanup(func() { must(t, r.Close(ctx)) })
	return r
}

// remote returns a well-behaved client with the certificate id.
func (h *home) remote(id pki.Identity) *filerpc.Remote {
	addr, _ := listen(h.t, h.rpc, id)
	return dialRemote(h.t, addr)
}

// raw returns a client with the certificate id that sends whatever the test composes.
func (h *home) raw(id pki.Identity) *service {
	addr, _ := listen(h.t, h.rpc, id)
	conn, err := grpc.NewClient(addr, cluster.DialOptions(nil, nil)...)
	must(h.t, err)
	h.t.Cleanup(func() { _ = conn.Close() })
	return &service{t: h.t, conn: conn, FilesClient: filepb.NewFilesClient(conn)}
}

func withMetadata(t *testing.T, key string, m proto.Message) context.Context {
	encoded, err := proto.Marshal(m)
	must(t, err)
	return metadata.AppendToOutgoingContext(ctx, key, string(encoded))
}

func walk(t *testing.T, f fs.FileSystem, names ...string) fs.Ino {
	t.Helper()
	at := fs.RootIno
	for _, name := range names {
		e, err := f.Lookup(ctx, root, at, name)
		must(t, err)
		at = e.Attr.Ino
	}
	return at
}

func TestCertificateDecidesTheIDs(t *testing.T) {
	h := newHome(t)
	claim := &fs.Caller{UID: 5, GID: 6, Groups: []uint32{8}}
	for _, c := range []struct {
		id       pki.Identity
		path     []string
		uid, gid uint32
	}{
		{ann, nil, 1000, 100}, {bob, []string{"outside"}, 1001, 100}, {admin, []string{"outside"}, 5, 6},
		{pki.Identity{Name: "desk", Role: pki.RoleMount}, []string{"outside"}, 5, 6},
	} {
		r := h.remote(c.id)
		e, err := r.Mkdir(ctx, claim, walk(t, r, c.path...), c.id.Name, 0o755)
		must(t, err)
		if e.Attr.UID != c.uid || e.Attr.GID != c.gid {
			t.Errorf("%s made a directory of %d:%d, want %d:%d", c.id, e.Attr.UID, e.Attr.GID, c.uid, c.gid)
		}
	}
	r := h.remote(ann)
	own := walk(t, r, "ann")
	granted, claimed := uint32(7), uint32(8)
	_, err := r.SetAttr(ctx, claim, own, 0, fs.SetAttr{GID: &granted})
	must(t, err)
	_, err = r.SetAttr(ctx, claim, own, 0, fs.SetAttr{GID: &claimed})
	wantKind(t, "chgrp to a claimed group", err, errors.KindPermission)
	_, err = h.remote(admin).SetAttr(ctx, root, own, 0, fs.SetAttr{UID: &claimed})
	must(t, err)
}

// TestEveryCallRefusesOutsideInodes sends each RPC with each of its inode fields naming an inode outside the subtree.
func TestEveryCallRefusesOutsideInodes(t *testing.T) {
	h := newHome(t)
	s := h.raw(ann)
	client, _ := s.attach(1)
	valid := map[protoreflect.Name]protoreflect.Value{
		"ino": protoreflect.ValueOfUint64(1), "dir": protoreflect.ValueOfUint64(1), "new_dir": protoreflect.ValueOfUint64(1),
		"name": protoreflect.ValueOfBytes([]byte("file")), "new_name": protoreflect.ValueOfBytes([]byte("new")),
		"target": protoreflect.ValueOfBytes([]byte("x")), "client": protoreflect.ValueOfBytes(client),
	}
	proofs := []*filepb.Proof{
		{}, {Dir: uint64(h.ino["outside"]), Name: []byte("file")}, {Dir: 1, Name: []byte("..")}, {Dir: 1, Name: []byte("../../secret")},
		{Dir: uint64(h.ino["dir"]), Name: []byte("file")}, {Tickets: [][]byte{nil, slices.Repeat([]byte{0xff}, 33)}},
	}
	calls := 0
	methods := filepb.File_file_proto.Services().Get(0).Methods()
	for i := range methods.Len() {
		method := methods.Get(i)
		for _, attacked := range []protoreflect.Name{"ino", "dir", "new_dir"} {
			fields := method.Input().Fields()
			if fields.ByName(attacked) == nil {
				continue
			}
			calls++
			request := newMessage(t, method.Input())
			for name, value := range valid {
				if field := fields.ByName(name); field != nil {
					request.Set(field, value)
				}
			}
			for _, target := range []string{"secret", "outside", "outside/file", "users"} {
				request.Set(fields.ByName(attacked), protoreflect.ValueOfUint64(uint64(h.ino[target])))
				for _, proof := range proofs {
					err := s.conn.Invoke(withMetadata(t, "dfs-proof-bin", proof), "/dfs.file.v1.Files/"+string(method.Name()),
						request.Interface(), newMessage(t, method.Output()).Interface())
					if !errors.Is(err, errors.KindStale) {
						t.Errorf("%s with %s = %s and the proof {%v}: %v", method.Name(), attacked, target, proof, err)
					}
				}
			}
		}
	}
	if calls < 20 {
		t.Errorf("only %d inode fields were found", calls)
	}
}

func newMessage(t *testing.T, d protoreflect.MessageDescriptor) protoreflect.Message {
	kind, err := protoregistry.GlobalTypes.FindMessageByName(d.FullName())
	must(t, err)
	return kind.New()
}

func TestSubtreeIsTheRoot(t *testing.T) {
	h := newHome(t)
	r := h.remote(ann)
	if got := walk(t, r, "..", "dir", "..", "..", "."); got != fs.RootIno {
		t.Errorf("the parent of the root is inode %d", got)
	}
	dir, err := r.OpenDir(ctx, root, fs.RootIno)
	must(t, err)
	listed := map[string]fs.Ino{}
	must(t, r.ReadDir(ctx, dir, 0, true, func(d fs.DirEntry) bool { listed[d.Name] = d.Ino; return true }))
	if len(listed) != 3 || listed["."] != fs.RootIno || listed[".."] != fs.RootIno || listed["dir"] != h.ino["dir"] {
		t.Errorf("the root lists %v", listed)
	}

	_, err = r.Symlink(ctx, root, fs.RootIno, "link", "/outside")
	must(t, err)
	linked := ann
	linked.Subtree = "/users/ann/link"
	_, err = h.remote(linked).GetAttr(ctx, root, fs.RootIno)
	wantKind(t, "a subtree that is a symbolic link", err, errors.KindNotExist)
}

func TestDirectoryMovedOut(t *testing.T) {
	h := newHome(t)
	r := h.remote(ann)
	file := walk(t, r, "dir", "file")
	dir, err := r.OpenDir(ctx, root, h.ino["dir"])
	must(t, err)
	open, _, err := r.Open(ctx, root, file, syscall.O_RDONLY)
	must(t, err)
	must(t, h.files.Rename(ctx, root, h.ino["ann"], "dir", h.ino["outside"], "dir", 0))

	_, err = r.Lookup(ctx, root, h.ino["dir"], "..")
	wantKind(t, "lookup of ..", err, errors.KindStale)
	_, err = r.Mkdir(ctx, root, h.ino["dir"], "new", 0o755)
	wantKind(t, "mkdir", err, errors.KindStale)
	wantKind(t, "readdir", r.ReadDir(ctx, dir, 0, false, func(fs.DirEntry) bool { return true }), errors.KindStale)
	_, err = r.Link(ctx, root, file, fs.RootIno, "back")
	wantKind(t, "link of the open file", err, errors.KindStale)
	_, _, err = r.Open(ctx, root, file, syscall.O_RDWR)
	wantKind(t, "a wider open of the open file", err, errors.KindStale)
	_, err = r.SetAttr(ctx, root, file, 0, fs.SetAttr{Size: new(uint64)})
	wantKind(t, "truncation of the open file", err, errors.KindStale)

	_, err = r.GetAttr(ctx, root, file) // an open file stays open
	must(t, err)
	must(t, r.Release(ctx, open))
	_, err = r.GetAttr(ctx, root, file)
	wantKind(t, "stat after the close", err, errors.KindStale)
}

func TestGuessedInodeNeedsSearchPermission(t *testing.T) {
	h := newHome(t)
	private := uint32(0o700)
	_, err := h.files.SetAttr(ctx, root, h.ino["users"], 0, fs.SetAttr{Mode: &private})
	must(t, err)
	s := h.raw(bob)
	_, err = s.Lookup(ctx, &filepb.NameRequest{Dir: uint64(h.ino["dir"]), Name: []byte("file")})
	wantKind(t, "lookup below a private directory", err, errors.KindAccess)
	proof := withMetadata(t, "dfs-proof-bin", &filepb.Proof{Dir: uint64(h.ino["dir"]), Name: []byte("file")})
	_, err = s.GetAttr(proof, &filepb.InodeRequest{Ino: uint64(h.ino["file"])})
	wantKind(t, "stat below a private directory", err, errors.KindAccess)
	_, err = s.StatFSAt(ctx, &filepb.InodeRequest{Ino: uint64(h.ino["users"])})
	wantKind(t, "statfs of a private directory", err, errors.KindAccess)
	proof = withMetadata(t, "dfs-proof-bin", &filepb.Proof{Dir: uint64(fs.RootIno), Name: []byte("secret")})
	_, err = s.StatFSAt(proof, &filepb.InodeRequest{Ino: uint64(h.ino["secret"])}) // a file needs no permission
	must(t, err)
	walk(t, h.remote(ann), "dir", "file") // the directories above a subtree do not count
}

func TestConfinedFailover(t *testing.T) {
	h := newHome(t)
	second := filerpc.NewServer(filerpc.Options{Secret: sharedSecret, StopWait: time.Nanosecond, Logger: slog.New(slog.DiscardHandler),
		Open: func(context.Context) (filerpc.FileSystem, error) { return filetest.WithoutSnapshots(h.files), nil }})
	t.Cleanup(second.Close)
	firstAddr, stopFirst := listen(t, h.rpc, ann)
	secondAddr, _ := listen(t, second, ann)
	r := dialRemote(t, firstAddr, secondAddr)

	renamed, _, err := r.Open(ctx, root, walk(t, r, "dir", "file"), syscall.O_RDWR)
	must(t, err)
	must(t, h.files.Rename(ctx, root, h.ino["dir"], "file", h.ino["ann"], "other", 0))
	tmp, nameless, _, err := r.Tmpfile(ctx, root, fs.RootIno, 0o600, syscall.O_RDWR)
	must(t, err)
	closed, err := r.Mknod(ctx, root, fs.RootIno, "closed", 0o600, 0)
	must(t, err)
	stopFirst()

	for _, open := range []fs.Handle{renamed, nameless} {
		_, err = r.Write(ctx, open, []byte("x"), 0, fs.WriteOptions{})
		must(t, err)
	}
	_, err = r.Link(ctx, root, tmp.Attr.Ino, fs.RootIno, "kept")
	must(t, err)
	_, err = r.GetAttr(ctx, root, closed.Attr.Ino)
	must(t, err)
}

// withSnapshots is the file server of one node.
type withSnapshots struct {
	*fs.Server
	*snapview.Pool
}

func TestSnapshotFailover(t *testing.T) {
	h := newHome(t)
	live, _, err := h.files.Open(ctx, root, h.ino["file"], syscall.O_WRONLY|syscall.O_SYNC)
	must(t, err)
	_, err = h.files.Write(ctx, live, []byte("old"), 0, fs.WriteOptions{})
	must(t, err)
	snapshots := fstest.NewSnapshots(h.disk)
	view := snapshots.Create("s")
	_, err = h.files.Write(ctx, live, []byte("new"), 0, fs.WriteOptions{})
	must(t, err)
	node := func() (addr string, stop func()) {
		files := withSnapshots{h.files, snapview.NewPool(snapshots, snapview.Options{})}
		rpc := filerpc.NewServer(filerpc.Options{Secret: sharedSecret, StopWait: time.Nanosecond,
			Open: func(context.Context) (filerpc.FileSystem, error) { return files, nil }})
		t.Cleanup(files.Pool.Close)
		t.Cleanup(rpc.Close)
		return listen(t, rpc, ann)
	}
	first, stopFirst := node()
	second, _ := node()
	old := dialRemote(t, first, second).At(view)

	open, _, err := old.Open(ctx, root, walk(t, old, "dir", "file"), syscall.O_RDONLY)
	must(t, err)
	stopFirst()
	got := make([]byte, 3)
	if _, err := old.Read(ctx, open, got, 0, fs.ReadOptions{}); string(got) != "old" {
		t.Errorf("read %q, %v", got, err)
	}
	_, err = old.Write(ctx, open, []byte("bad"), 0, fs.WriteOptions{}) // the node has a live handle with the same number
	wantKind(t, "a write", err, errors.KindBadHandle)
	_, err = old.GetAttr(ctx, root, h.ino["secret"])
	wantKind(t, "an inode outside the subtree", err, errors.KindStale)
	wantKind(t, "an unlink", old.Unlink(ctx, root, h.ino["dir"], "file"), errors.KindReadOnly)
}

func TestOpenFileSurvivesNewSecret(t *testing.T) {
	var rotations atomic.Int32
	h := &home{service: serve(t, filerpc.Options{StopWait: time.Nanosecond, Secret: func() []byte { return []byte{byte(rotations.Load())} }})}
	_, err := h.files.SetAttr(ctx, root, fs.RootIno, 0, fs.SetAttr{UID: &bob.UID})
	must(t, err)
	s := h.raw(bob)
	id, _ := s.attach(1)
	open, err := s.Tmpfile(ctx, &filepb.MakeRequest{Dir: 1, Mode: 0o600, Flags: syscall.O_RDWR, Client: id})
	must(t, err)
	_, _, err = h.files.Open(ctx, root, fs.Ino(open.GetAttr().GetIno()), syscall.O_RDONLY) // the file outlives its ticket
	must(t, err)
	rotations.Add(1)

	ticket := withMetadata(t, "dfs-proof-bin", &filepb.Proof{Tickets: [][]byte{open.GetTicket()}})
	_, err = s.GetAttr(ticket, &filepb.InodeRequest{Ino: open.GetAttr().GetIno()})
	must(t, err)
	_, err = s.Release(ctx, &filepb.HandleRequest{Handle: &filepb.Handle{Client: id, Number: open.GetNumber()}})
	must(t, err)
	_, err = s.GetAttr(ticket, &filepb.InodeRequest{Ino: open.GetAttr().GetIno()})
	wantKind(t, "an old ticket of a closed file", err, errors.KindStale)
}

func TestAnotherClientsStateIsUseless(t *testing.T) {
	h := newHome(t)
	for _, victim := range []pki.Identity{admin, bob} {
		v, thief := h.raw(victim), h.raw(ann)
		id, _ := v.attach(1)
		thief.attach(1) // the same id
		proof := withMetadata(t, "dfs-proof-bin", &filepb.Proof{Dir: 1, Name: []byte("secret")})
		open, err := v.Open(proof, &filepb.OpenRequest{Ino: uint64(h.ino["secret"]), Flags: syscall.O_RDWR, Client: id})
		must(t, err)
		session, err := v.OpenSession(ctx, &filepb.SessionRequest{Client: id})
		must(t, err)

		_, err = thief.Read(ctx, &filepb.ReadRequest{Handle: &filepb.Handle{Client: id, Number: open.GetNumber()}, Length: 1})
		wantKind(t, "its handle", err, errors.KindStale)
		ticket := withMetadata(t, "dfs-proof-bin", &filepb.Proof{Tickets: [][]byte{open.GetTicket()}})
		_, err = thief.GetAttr(ticket, &filepb.InodeRequest{Ino: uint64(h.ino["secret"])})
		wantKind(t, "its ticket", err, errors.KindStale)
		_, err = thief.CloseSession(ctx, &filepb.SessionRequest{Client: id, Session: session.GetSession()})
		wantKind(t, "closing its session", err, errors.KindStale)
		once := withMetadata(t, "dfs-once-bin", &filepb.Once{Client: id, Session: session.GetSession(), Generation: 1, Number: 1})
		_, err = thief.Mkdir(once, &filepb.MakeRequest{Dir: 1, Name: []byte("x")})
		wantKind(t, "its session", err, errors.KindAccess)
	}
}

// TestReplayGainsNothing reuses the number of a finished request for other requests.
func TestReplayGainsNothing(t *testing.T) {
	h := newHome(t)
	writeOnly := uint32(0o222)
	_, err := h.files.SetAttr(ctx, root, h.ino["file"], 0, fs.SetAttr{Mode: &writeOnly})
	must(t, err)
	s := h.raw(ann)
	id, _ := s.attach(1)
	session, err := s.OpenSession(ctx, &filepb.SessionRequest{Client: id})
	must(t, err)
	proof, err := proto.Marshal(&filepb.Proof{Dir: uint64(h.ino["dir"]), Name: []byte("file")})
	must(t, err)
	numbered := func(n uint64) context.Context {
		once := withMetadata(t, "dfs-once-bin", &filepb.Once{Client: id, Session: session.GetSession(), Generation: 1, Number: n})
		return metadata.AppendToOutgoingContext(once, "dfs-proof-bin", string(proof))
	}

	_, err = s.Open(numbered(1), &filepb.OpenRequest{Ino: uint64(h.ino["file"]), Flags: syscall.O_WRONLY | syscall.O_TRUNC, Client: id})
	must(t, err)
	_, err = s.Open(numbered(1), &filepb.OpenRequest{Ino: uint64(h.ino["file"]), Flags: syscall.O_RDWR | syscall.O_TRUNC, Client: id})
	wantKind(t, "an open with wider flags", err, errors.KindAccess)

	_, err = s.Unlink(numbered(2), &filepb.NameRequest{Dir: uint64(h.ino["dir"]), Name: []byte("file")})
	must(t, err)
	if e, _ := s.SetAttr(numbered(2), &filepb.SetAttrRequest{Ino: uint64(h.ino["secret"])}); e.GetAttr() != nil {
		t.Errorf("got the attributes of a file outside: %v", e)
	}
	_, err = s.Create(numbered(2), &filepb.MakeRequest{Dir: 1, Name: []byte("x"), Client: id})
	wantKind(t, "a create with the number of an unlink", err, errors.KindInvalid)
	_, err = s.Mkdir(numbered(2), &filepb.MakeRequest{Dir: 1, Name: []byte("x")})
	wantKind(t, "a mkdir with the number of an unlink", err, errors.KindInvalid)
}

func TestReadOnlyCertificate(t *testing.T) {
	h := newHome(t)
	reader := ann
	reader.ReadOnly = true
	r := h.remote(reader)
	file := walk(t, r, "dir", "file")
	_, _, err := r.Open(ctx, root, file, syscall.O_RDONLY)
	must(t, err)
	_, _, err = r.Open(ctx, root, file, syscall.O_WRONLY)
	wantKind(t, "open for writing", err, errors.KindReadOnly)
	wantKind(t, "access", r.Access(ctx, root, file, 2), errors.KindReadOnly)
	wantKind(t, "unlink", r.Unlink(ctx, root, h.ino["dir"], "file"), errors.KindReadOnly)
	_, err = h.raw(reader).Mkdir(ctx, &filepb.MakeRequest{Dir: 1, Name: []byte("x")})
	wantKind(t, "mkdir without a session", err, errors.KindReadOnly)
}

func TestOneCertificateCannotFillTheClientTable(t *testing.T) {
	h := &home{service: serve(t, filerpc.Options{ClientsMax: 8, StopWait: time.Nanosecond})}
	s := h.raw(ann)
	s.attach(1)
	s.attach(2)
	stream, err := s.Attach(t.Context(), &filepb.AttachRequest{Client: make([]byte, 16)})
	must(t, err)
	_, err = stream.Recv()
	wantKind(t, "a third client", err, errors.KindTooManyFiles)
	h.raw(bob).attach(3)
}
