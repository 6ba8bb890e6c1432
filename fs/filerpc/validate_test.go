package filerpc_test

import (
	"math"
	"syscall"
	"testing"

	"google.golang.org/protobuf/proto"

	"dfs/fs/filerpc"
	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
)

func (s *service) call(method string, request proto.Message) error {
	return s.conn.Invoke(ctx, "/dfs.file.v1.Files/"+method, request, &filepb.Empty{})
}

func TestInvalidFields(t *testing.T) {
	s := start(t, filerpc.Options{Identity: allow})
	id, _ := s.attach(1)
	f, err := s.create(id, as(0), "f", 0o600)
	must(t, err)
	ino, h := f.GetAttr().GetIno(), &filepb.Handle{Client: id, Number: f.GetNumber()}
	for _, c := range []struct {
		method  string
		request proto.Message
	}{
		{"Mknod", &filepb.MakeRequest{Dir: 1, Name: []byte("a"), Mode: 0x10000 | syscall.S_IFIFO}},
		{"Symlink", &filepb.MakeRequest{Dir: 1, Name: []byte("b"), Target: []byte("x\x00y")}},
		{"SetXattr", &filepb.XattrRequest{Ino: ino, Name: []byte("user.x\x00y")}},
		{"SetXattr", &filepb.XattrRequest{Ino: ino, Name: []byte("security.capability"), Value: []byte("x")}},
		{"SetAttr", &filepb.SetAttrRequest{Ino: ino, Uid: proto.Uint32(math.MaxUint32)}},
		{"SetAttr", &filepb.SetAttrRequest{Ino: ino, Mtime: &filepb.Time{Nanos: 1e9}}},
		{"GetAttr", &filepb.InodeRequest{Ino: ino, Caller: as(1, make([]uint32, 1<<16+1)...)}},
		{"OpenSession", &filepb.SessionRequest{Client: []byte("short")}},
		{"Read", &filepb.ReadRequest{Handle: h, Offset: 1 << 63}},
		{"Write", &filepb.WriteRequest{Handle: h, Flags: 32}},
		{"SetLock", &filepb.LockRequest{Handle: h, Lock: &filepb.Lock{Type: 257}}},
	} {
		wantKind(t, c.method, s.call(c.method, c.request), errors.KindInvalid)
	}
}

// Released clients send O_DIRECT as 0x4000 on amd64 and as 0x10000 on arm64. Each is O_DIRECTORY on the other.
func TestOpenFlagsOfOtherArchitectures(t *testing.T) {
	s := start(t, filerpc.Options{Identity: allow})
	id, _ := s.attach(1)
	f, err := s.create(id, as(0), "f", 0o600)
	must(t, err)
	for _, flags := range []uint32{0x4000, 0x8000, 0x10000, 0x20000} {
		must(t, s.call("Open", &filepb.OpenRequest{Ino: f.GetAttr().GetIno(), Client: id, Flags: flags}))
		must(t, s.call("Create", &filepb.MakeRequest{Dir: 1, Name: []byte("f"), Client: id, Flags: flags}))
	}
}

func TestOtherUsersFiles(t *testing.T) {
	s := start(t, filerpc.Options{Identity: allow})
	id, _ := s.attach(1)
	f, err := s.create(id, as(0), "f", 0o4600)
	must(t, err)
	ino, user := f.GetAttr().GetIno(), as(1000)
	must(t, s.call("SetAttr", &filepb.SetAttrRequest{Ino: 1, Mode: proto.Uint32(0o777)}))
	err = s.call("SetAttr", &filepb.SetAttrRequest{Caller: user, Ino: ino, KillPriv: true})
	wantKind(t, "clearing set-id bits", err, errors.KindPermission)
	must(t, s.call("SetAttr", &filepb.SetAttrRequest{Ino: ino, Mode: proto.Uint32(0o600)}))
	err = s.call("Link", &filepb.LinkRequest{Caller: user, Ino: ino, Dir: 1, Name: []byte("link")})
	wantKind(t, "a hard link", err, errors.KindPermission)

	dir, err := s.OpenDir(ctx, &filepb.InodeRequest{Caller: user, Ino: 1, Client: id})
	must(t, err)
	h := &filepb.Handle{Client: id, Number: dir.GetNumber()}
	for mode, want := range map[uint32]bool{0o755: true, 0o744: false} {
		must(t, s.call("SetAttr", &filepb.SetAttrRequest{Ino: 1, Mode: &mode}))
		list, err := s.ReadDir(ctx, &filepb.ReadDirRequest{Handle: h, Plus: true})
		must(t, err)
		if len(list.Entries) < 3 || (list.Entries[2].Attr != nil) != want {
			t.Errorf("a directory of mode %o lists %v", mode, list)
		}
	}
}

func TestSessionIsNotAFile(t *testing.T) {
	s := start(t, filerpc.Options{Identity: allow})
	id, _ := s.attach(1)
	r, err := s.OpenSession(ctx, &filepb.SessionRequest{Client: id})
	must(t, err)
	for method, request := range map[string]proto.Message{
		"Open":     &filepb.OpenRequest{Ino: r.Session, Client: id},
		"SetAttr":  &filepb.SetAttrRequest{Ino: r.Session, Size: proto.Uint64(0)},
		"SetXattr": &filepb.XattrRequest{Ino: r.Session, Name: []byte("user.x")},
		"Link":     &filepb.LinkRequest{Ino: r.Session, Dir: 1, Name: []byte("link")},
	} {
		wantKind(t, method, s.call(method, request), errors.KindStale)
	}
}
