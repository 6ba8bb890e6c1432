package fuse

import (
	"strings"
	"syscall"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"dfs/fs"
	"dfs/fuse/activity"
	"dfs/fuse/replay"
	"dfs/fuse/replay/helper"
	"dfs/internal/vocab/feed"
)

// stagedHandle is the handle of each file that the helper opens. A RELEASE names no task, so it is known by this number.
const stagedHandle = ^uint64(0)

// refused is the error of each request that the stage refuses. After any other error of a LOOKUP, the kernel would remove
// its entry; see lookupFailed.
const refused = syscall.ENOMEM

// stagedWait bounds a request of the helper, which may hold the kernel's locks of directories meanwhile. The replay then
// waits for the cluster without those locks, and tries again.
const stagedWait = 2 * time.Second

// stage answers a request that belongs to the replay. It returns nil for one that the file system is to answer.
func (c *conn) stage(request []byte) (reply []byte) {
	h := headerOf(request)
	var format requestFormat
	if int(h.Opcode) < len(requestFormats) {
		format = requestFormats[h.Opcode]
	}
	switch {
	case format.op == 0: // such as FORGET, INTERRUPT and DESTROY
		return nil
	case format.op == activity.Release || format.op == activity.Flush:
		if decode[gofuse.FlushIn](request).Fh != stagedHandle {
			return nil
		}
		return replyTo(h, nil, 0)
	case !c.replay.IsHelper(h.Pid) && replay.IsPhantom(h.NodeId): // fanotify and file handles can lead there
		return replyTo(h, nil, syscall.ESTALE)
	case !c.replay.IsHelper(h.Pid), format.op == activity.Write: // any thread may write another task's dirty pages back
		return nil
	}
	interrupted := make(chan struct{})
	close(interrupted) // so the request ends when the helper is being killed
	r := c.begin(interrupted, h, "replay")
	defer c.end(r)
	defer time.AfterFunc(stagedWait, r.stop).Stop()
	q := stagedRequest{conn: c, r: r, bytes: request}
	q.names = strings.Split(string(request[inHeaderSize+format.namesAt:]), "\x00")
	body, errno := q.answer(format.op)
	return replyTo(h, body, errno)
}

// stagedRequest is a request of the helper. No reply to it has a timeout.
type stagedRequest struct {
	*conn
	r     *inflight
	bytes []byte
	names []string
}

func (q stagedRequest) answer(op activity.Op) ([]byte, syscall.Errno) {
	stage, node := q.replay.Stage, q.r.ino
	at := feed.Place{Dir: node, Name: q.names[0]}
	switch op {
	case activity.Lookup:
		return q.entry(stage.Lookup(q.r, at))
	case activity.GetAttr:
		return q.attr(stage.GetAttr(q.r, node))
	case activity.GetXattr:
		return q.getXattr(at.Name)
	case activity.Mknod:
		return q.entry(stage.Change(helper.Create, at))
	case activity.Mkdir:
		return q.entry(stage.Change(helper.Mkdir, at))
	case activity.Unlink:
		return q.empty(stage.Change(helper.Unlink, at))
	case activity.Rmdir:
		return q.empty(stage.Change(helper.Rmdir, at))
	case activity.Rename:
		to := feed.Place{Dir: decode[gofuse.RenameIn](q.bytes).Newdir, Name: q.names[1]}
		q.concerns(q.r, to.Dir)
		return q.empty(stage.Change(helper.Rename, at, to))
	case activity.SetAttr:
		return q.attr(stage.Touch(q.r, helper.Modify, node))
	case activity.RemoveXattr:
		return q.empty(stage.Touch(q.r, helper.Attrib, node))
	case activity.Open:
		if _, err := stage.Touch(q.r, helper.CloseWrite, node); err != nil {
			return nil, refused
		}
		return bytesOf(&gofuse.OpenOut{Fh: stagedHandle, OpenFlags: gofuse.FOPEN_KEEP_CACHE | gofuse.FOPEN_NOFLUSH}), 0
	default:
		return nil, refused
	}
}

func (q stagedRequest) getXattr(name string) ([]byte, syscall.Errno) {
	var value []byte
	if name != helper.Greeting {
		var err error
		if value, err = q.replay.Stage.GetXattr(q.r, q.r.ino, name); err != nil {
			return nil, refused
		} else if value == nil {
			return nil, syscall.ENODATA
		}
	}
	switch room := int(decode[gofuse.GetXAttrIn](q.bytes).Size); {
	case room == 0:
		return bytesOf(&gofuse.GetXAttrOut{Size: uint32(len(value))}), 0
	case room < len(value):
		return nil, syscall.ERANGE
	}
	return value, 0
}

func (stagedRequest) empty(_ fs.Attr, err error) ([]byte, syscall.Errno) {
	if err != nil {
		return nil, refused
	}
	return nil, 0
}

func (q stagedRequest) entry(a fs.Attr, err error) ([]byte, syscall.Errno) {
	if err != nil {
		return nil, refused
	}
	return bytesOf(&gofuse.EntryOut{NodeId: uint64(a.Ino), Generation: 1, Attr: q.encode(&a)}), 0
}

func (q stagedRequest) attr(a fs.Attr, err error) ([]byte, syscall.Errno) {
	if err != nil {
		return nil, refused
	}
	return bytesOf(&gofuse.AttrOut{Attr: q.encode(&a)}), 0
}

func (q stagedRequest) encode(a *fs.Attr) (out gofuse.Attr) {
	fillAttr(a, &out)
	if node := uint64(a.Ino); node != 0 && !replay.IsPhantom(node) {
		q.noteOwner(node, a)
	}
	return out
}
