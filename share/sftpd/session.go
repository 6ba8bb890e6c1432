package sftpd

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"syscall"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"dfs/share"
	"dfs/share/trash"
)

// Packet types.
const (
	typeInit          = 1
	typeVersion       = 2
	typeOpen          = 3
	typeClose         = 4
	typeRead          = 5
	typeWrite         = 6
	typeLstat         = 7
	typeFstat         = 8
	typeSetstat       = 9
	typeFsetstat      = 10
	typeOpendir       = 11
	typeRemove        = 13
	typeMkdir         = 14
	typeRmdir         = 15
	typeRealpath      = 16
	typeStat          = 17
	typeRename        = 18
	typeReadlink      = 19
	typeSymlink       = 20
	typeStatus        = 101
	typeHandle        = 102
	typeExtended      = 200
	typeExtendedReply = 201
)

const (
	headerBytes    = 9         // length, type and request id
	packetBytesMax = 256 << 10 // the library's limit
	dataBytesMax   = packetBytesMax - 4096
	handlesMax     = 1024
	largeReadBytes = 128 << 10
)

// session is one SFTP channel. As a share.Protocol it makes up for what the library does:
//
//   - It runs writes out of order, and lets other requests overtake them.
//   - It lacks the extensions fsync and limits, and drops the mode of a new directory.
//   - It turns fstat and fsetstat into calls by path, which reach another file after a rename.
//   - It removes ".." from paths without regard to symbolic links.
//
// The fields need no lock, because every request but a read runs alone.
type session struct {
	Options
	ctx     context.Context
	buffers *share.Buffers
	user    *share.User
	keeper  trash.Keeper
	start   string // the directory where relative paths begin

	handles  map[string]*file
	opened   *file        // the file whose handle the next reply has
	subject  *file        // the file of the running fstat or fsetstat
	paths    requestPaths // of the running request
	dirAttrs []byte       // the attributes of the running mkdir
	previous byte         // the type of the last request

	written []*file // the files that may hold gathered writes; no two have the same inode
}

func (s *Server) serveSession(ctx context.Context, user *share.User, channel io.ReadWriteCloser) {
	h := &session{Options: s.opt, buffers: s.buffers, user: user, start: user.StartDir(), handles: map[string]*file{}}
	h.Files = user.Files
	h.keeper = trash.Keeper{User: user, Log: s.opt.Log}
	var gate *share.Gate
	gate, h.ctx = share.NewGate(ctx, channel, h)
	handlers := sftp.Handlers{FileGet: h, FilePut: h, FileCmd: h, FileList: h}
	err := sftp.NewRequestServer(gate, handlers, sftp.WithRSMaxTxPacket(dataBytesMax)).Serve()
	if !errors.Is(err, io.EOF) && ctx.Err() == nil {
		s.opt.Log.Warn("session aborted", "error", err)
	}
}

func (*session) Length(head []byte) int { return 4 + int(binary.BigEndian.Uint32(head)) }

func (s *session) Request(g *share.Gate, head []byte) ([]byte, error) {
	if len(head) < headerBytes {
		return nil, io.ErrUnexpectedEOF
	}
	kind, id := head[4], binary.BigEndian.Uint32(head[5:])
	operand, rest := cutString(head[headerBytes:])
	if err := s.awaitTurn(g, kind, rest); err != nil {
		return nil, err
	}
	paths, ok := cutPaths(kind, head[headerBytes:])
	if !ok {
		return status(id, syscall.ENAMETOOLONG), nil
	}
	s.paths = paths.below(s.start)
	switch f := s.handles[operand]; kind {
	case typeInit:
		return version(), nil
	case typeRead, typeWrite: // the library would take a read of a write-only handle for a write
		if f == nil || kind == typeRead && !f.readable || kind == typeWrite && !f.writable {
			return status(id, sftp.EBADF), nil
		}
		if kind == typeWrite {
			s.beginWrite(f)
		}
	case typeClose:
		if f != nil {
			f.old.isClosedByClient = true
		}
		delete(s.handles, operand)
	case typeFstat, typeFsetstat:
		s.subject = f
	case typeMkdir:
		s.dirAttrs = append(s.dirAttrs[:0], rest...)
	case typeExtended:
		return s.extension(id, operand, rest), nil
	}
	return nil, nil
}

// awaitTurn returns when a request may run and would see the session's earlier writes.
func (s *session) awaitTurn(g *share.Gate, kind byte, args []byte) error {
	if kind == typeRead && s.previous == typeRead {
		if len(args) == 12 && binary.BigEndian.Uint32(args[8:]) > largeReadBytes { // offset and length
			return g.Await(share.Parallel - 1)
		}
		return nil
	}
	if err := g.Await(0); err != nil {
		return err
	}
	if kind != typeWrite {
		for _, f := range s.written {
			_ = f.writer.Flush() // the file's next write, fsync or close reports the error
		}
		s.written = nil
	}
	s.previous, s.subject = kind, nil
	return nil
}

// beginWrite keeps the order of writes that reach one file through several handles.
func (s *session) beginWrite(f *file) {
	if slices.Contains(s.written, f) {
		return
	}
	s.written = append(slices.DeleteFunc(s.written, func(other *file) bool {
		if other.Ino() != f.Ino() {
			return false
		}
		_ = other.writer.Flush() // as in awaitTurn
		return true
	}), f)
}

func (s *session) Reply(head []byte) {
	if head[4] == typeHandle {
		handle, _ := cutString(head[headerBytes:])
		s.handles[handle] = s.opened
	}
}

// extension returns nil for the extensions that the library serves or refuses.
func (s *session) extension(id uint32, name string, args []byte) []byte {
	switch name {
	case "fsync@openssh.com":
		handle, _ := cutString(args)
		if f := s.handles[handle]; f != nil {
			return status(id, f.writer.Flush())
		}
		return status(id, sftp.EBADF)
	case "limits@openssh.com":
		limits := struct{ Packet, Read, Write, Handles uint64 }{packetBytesMax, dataBytesMax, dataBytesMax, handlesMax}
		return packet(typeExtendedReply, id, ssh.Marshal(limits))
	}
	return nil
}

func version() []byte {
	var body []byte
	for _, e := range []struct{ Name, Version string }{
		{"posix-rename", "1"}, {"statvfs", "2"}, {"hardlink", "1"}, {"fsync", "1"}, {"limits", "1"},
	} {
		e.Name += "@openssh.com"
		body = append(body, ssh.Marshal(e)...)
	}
	return packet(typeVersion, 3, body)
}

func status(id uint32, err error) []byte {
	var body struct {
		Code           uint32
		Text, Language string
	}
	if err != nil {
		body.Code, body.Text = uint32(sftp.ErrSSHFxFailure), err.Error()
	}
	return packet(typeStatus, id, ssh.Marshal(body))
}

func packet(kind byte, id uint32, body []byte) []byte {
	p := binary.BigEndian.AppendUint32(nil, uint32(headerBytes-4+len(body)))
	return append(binary.BigEndian.AppendUint32(append(p, kind), id), body...)
}

// cutString splits off an SSH string. If the string is incomplete, s is empty and rest is nil.
func cutString(b []byte) (s string, rest []byte) {
	if len(b) < 4 {
		return "", nil
	}
	end := 4 + int(binary.BigEndian.Uint32(b))
	if end > len(b) {
		return "", nil
	}
	return string(b[4:end]), b[end:]
}
