package fuse

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"syscall"
	"time"
	"unsafe"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"dfs/fuse/activity"
)

// requestFormat says how a request is recorded.
type requestFormat struct {
	op      activity.Op
	names   int // the number of strings in the request
	namesAt int // the bytes between the header and the first string
}

// requestFormats is indexed by the opcodes of <linux/fuse.h>. The other requests, such as FORGET, are not recorded.
var requestFormats = [...]requestFormat{
	1: {activity.Lookup, 1, 0}, 3: {op: activity.GetAttr}, 4: {op: activity.SetAttr}, 5: {op: activity.Readlink},
	6: {activity.Symlink, 2, 0}, 8: {activity.Mknod, 1, 16}, 9: {activity.Mkdir, 1, 8}, 10: {activity.Unlink, 1, 0},
	11: {activity.Rmdir, 1, 0}, 12: {activity.Rename, 2, 8}, 13: {activity.Link, 1, 8}, 14: {op: activity.Open},
	15: {op: activity.Read}, 16: {op: activity.Write}, 17: {op: activity.StatFS}, 18: {op: activity.Release},
	20: {op: activity.Fsync}, 21: {activity.SetXattr, 1, 16}, 22: {activity.GetXattr, 1, 8},
	23: {op: activity.ListXattr}, 24: {activity.RemoveXattr, 1, 0}, 25: {op: activity.Flush}, 27: {op: activity.OpenDir},
	28: {op: activity.ReadDir}, 29: {op: activity.ReleaseDir}, 30: {op: activity.FsyncDir}, 31: {op: activity.GetLock},
	32: {op: activity.SetLock}, 33: {op: activity.SetLockWait}, 34: {op: activity.Access}, 35: {activity.Create, 1, 16},
	43: {op: activity.Fallocate}, 44: {op: activity.ReadDir}, 45: {activity.Rename, 2, 16}, 46: {op: activity.Seek},
	47: {op: activity.CopyFileRange}, 50: {op: activity.SyncFS}, 51: {op: activity.Tmpfile}, 52: {op: activity.GetAttr},
}

const (
	inHeaderSize  = int(unsafe.Sizeof(gofuse.InHeader{}))
	outHeaderSize = int(unsafe.Sizeof(gofuse.OutHeader{}))
)

// decode copies the start of a message into a struct. Fields beyond the end of the message stay zero.
func decode[T any](message []byte) (v T) {
	copy(unsafe.Slice((*byte)(unsafe.Pointer(&v)), unsafe.Sizeof(v)), message)
	return v
}

// record counts a request, and logs it if the access log has a reader.
func record(m *activity.Monitor, request, reply []byte, took time.Duration) {
	header := headerOf(request)
	if int(header.Opcode) >= len(requestFormats) || len(reply) < outHeaderSize || isLog(m, header) {
		return
	}
	format := requestFormats[header.Opcode]
	if format.op == 0 {
		return
	}
	errno, body := syscall.Errno(-decode[gofuse.OutHeader](reply).Status), reply[outHeaderSize:]
	m.Count(format.op, took, isFailure(format.op, errno))
	switch format.op {
	case activity.Read:
		m.CountRead(len(body))
	case activity.Write:
		m.CountWritten(int(decode[gofuse.WriteOut](body).Size))
	}
	if m.Log.Watched() {
		line := time.Now().UTC().AppendFormat(make([]byte, 0, 192), "2006-01-02T15:04:05.000000Z")
		uid, gid := idsOf(header)
		line = fmt.Appendf(line, " uid=%d gid=%d pid=%d %s ino=%d", uid, gid, header.Pid, format.op, header.NodeId)
		line = appendResult(format.appendArguments(line, request), format.op, errno, body)
		m.Log.Add(fmt.Appendf(line, " <%.6f>\n", took.Seconds()))
	}
}

// isLog reports whether a request concerns the file that shows the access log.
func isLog(m *activity.Monitor, header *gofuse.InHeader) bool {
	return m.LogNode != 0 && header.NodeId == m.LogNode
}

// isFailure reports whether errno is a failure, and not the usual reply to a question.
func isFailure(op activity.Op, errno syscall.Errno) bool {
	switch op {
	case activity.Lookup:
		return errno != 0 && errno != syscall.ENOENT
	case activity.GetXattr:
		return errno != 0 && errno != syscall.ENODATA
	}
	return errno != 0
}

// appendArguments adds a request's names, quoted, and its main numbers. It adds no file data and no attribute values.
func (f requestFormat) appendArguments(line, request []byte) []byte {
	rest := request[min(inHeaderSize+f.namesAt, len(request)):]
	for range f.names {
		var name []byte
		name, rest, _ = bytes.Cut(rest, []byte{0})
		line = strconv.AppendQuote(append(line, ' '), string(name))
	}
	switch f.op {
	case activity.Read, activity.Write, activity.ReadDir: // fuse_write_in begins like fuse_read_in
		in := decode[gofuse.ReadIn](request)
		return fmt.Appendf(line, " offset=%d size=%d", in.Offset, in.Size)
	case activity.Open:
		return fmt.Appendf(line, " flags=%#o", decode[gofuse.OpenIn](request).Flags)
	case activity.Create, activity.Tmpfile:
		in := decode[gofuse.CreateIn](request)
		return fmt.Appendf(line, " flags=%#o mode=%#o", in.Flags, in.Mode)
	case activity.Mkdir:
		return fmt.Appendf(line, " mode=%#o", decode[gofuse.MkdirIn](request).Mode)
	case activity.Rename:
		return fmt.Appendf(line, " to_dir=%d", decode[gofuse.RenameIn](request).Newdir)
	case activity.Link:
		return fmt.Appendf(line, " target=%d", decode[gofuse.LinkIn](request).Oldnodeid)
	case activity.Fallocate:
		in := decode[gofuse.FallocateIn](request)
		return fmt.Appendf(line, " offset=%d size=%d mode=%#x", in.Offset, in.Length, in.Mode)
	case activity.GetLock, activity.SetLock, activity.SetLockWait:
		lock := decode[gofuse.LkIn](request).Lk
		return fmt.Appendf(line, " type=%s start=%d end=%d", lockTypeNames[lock.Typ], lock.Start, lock.End)
	case activity.SetAttr:
		return appendChanges(line, decode[gofuse.SetAttrIn](request))
	}
	return line
}

var lockTypeNames = map[uint32]string{syscall.F_RDLCK: "read", syscall.F_WRLCK: "write", syscall.F_UNLCK: "unlock"}

func appendChanges(line []byte, in gofuse.SetAttrIn) []byte {
	if mode, set := in.GetMode(); set {
		line = fmt.Appendf(line, " mode=%#o", mode)
	}
	if uid, set := in.GetUID(); set {
		line = fmt.Appendf(line, " owner=%d", uid)
	}
	if gid, set := in.GetGID(); set {
		line = fmt.Appendf(line, " group=%d", gid)
	}
	if size, set := in.GetSize(); set {
		line = fmt.Appendf(line, " size=%d", size)
	}
	if mtime, set := in.GetMTime(); set {
		line = fmt.Appendf(line, " mtime=%d", mtime.Unix())
	}
	return line
}

func appendResult(line []byte, op activity.Op, errno syscall.Errno, body []byte) []byte {
	if errno != 0 {
		return append(append(line, " = "...), cmp.Or(unix.ErrnoName(errno), "error")...)
	}
	switch op {
	case activity.Read:
		return fmt.Appendf(line, " = %d", len(body))
	case activity.Write, activity.CopyFileRange:
		return fmt.Appendf(line, " = %d", decode[gofuse.WriteOut](body).Size)
	case activity.Lookup, activity.Create, activity.Tmpfile, activity.Mkdir, activity.Mknod, activity.Symlink:
		if node := decode[gofuse.EntryOut](body).NodeId; node != 0 {
			return fmt.Appendf(line, " = ino=%d", node)
		}
		return append(line, " = ENOENT"...) // a negative entry that the kernel may cache
	}
	return append(line, " = OK"...)
}
