// Package p9d serves 9P2000.L with hugelgupf/p9. It authenticates nobody, and ignores the user that a client names.
//
// Every change is durable and visible everywhere at its reply. A fid names an inode. Clients resolve symbolic links
// themselves and the library refuses "..", so no walk leaves the share. inside.go deals with files that are moved out.
package p9d

import (
	"context"
	"encoding/binary"
	"hash/maphash"
	"io"
	"net"
	"time"

	"github.com/hugelgupf/p9/linux"
	"github.com/hugelgupf/p9/p9"

	"dfs/fileserver/router"
	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/share"
)

// Message types.
const (
	typeError       = 7
	typeXattrCreate = 32
	typeVersion     = 100
	typeAuth        = 102
)

const (
	headerBytes     = 7 // length, type and tag
	messageBytesMax = 512 << 10
)

// Server is a 9P share.
type Server struct {
	Files    *router.Router
	Caller   *fs.Caller
	ReadOnly bool
}

// Serve runs until ctx ends.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	return share.Accept(ctx, l, func(conn net.Conn) {
		_ = conn.SetDeadline(time.Now().Add(share.GreetingWait))
		c := &connection{Server: s, conn: conn, lockSeed: maphash.MakeSeed()}
		var gate *share.Gate
		gate, c.ctx = share.NewGate(ctx, conn, c)
		// A p9.Server remembers every name that was walked, so each connection gets its own.
		_ = p9.NewServer(c).Handle(gate, gate)
	})
}

// connection is one client.
type connection struct {
	*Server
	ctx      context.Context
	conn     net.Conn
	lockSeed maphash.Seed
	opens    openFiles
}

// Attach lifts the deadline, because a kernel's mount cannot reconnect.
func (c *connection) Attach() (p9.File, error) {
	share.LoggedIn(c.conn)
	return &file{connection: c, ino: fs.RootIno, isDir: true}, c.conn.SetDeadline(time.Time{})
}

func (*connection) Length(head []byte) int { return int(binary.LittleEndian.Uint32(head)) }

func (*connection) Reply([]byte) {}

func (*connection) Request(g *share.Gate, head []byte) ([]byte, error) {
	if len(head) < headerBytes {
		return nil, io.ErrUnexpectedEOF
	}
	switch body := head[headerBytes:]; head[4] {
	case typeVersion:
		if len(body) >= 4 {
			binary.LittleEndian.PutUint32(body, min(binary.LittleEndian.Uint32(body), messageBytesMax))
		}
		return nil, g.Await(0)
	case typeAuth: // diod's clients go on only after ENOENT, and the library replies ENOSYS
		return errorReply(head, linux.ENOENT), nil
	case typeXattrCreate: // the library would first collect a value of any size
		return errorReply(head, linux.EOPNOTSUPP), nil
	}
	return nil, nil
}

func errorReply(request []byte, no linux.Errno) []byte {
	return binary.LittleEndian.AppendUint32([]byte{headerBytes + 4, 0, 0, 0, typeError, request[5], request[6]}, uint32(no))
}

// errno converts to the library's type. The library would turn syscall's ENOTEMPTY into EEXIST.
func errno(err error) error {
	if err == nil {
		return nil
	}
	return linux.Errno(errors.Errno(err))
}

// change runs do unless the share is read-only, or one of the files has left it.
func (c *connection) change(do func() error, files ...*file) error {
	if c.ReadOnly {
		return linux.EROFS
	}
	for _, f := range files {
		if err := f.checkInside(); err != nil {
			return errno(err)
		}
	}
	return errno(do())
}
