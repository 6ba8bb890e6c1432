package coherence

import (
	"errors"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// racingReader holds what the reading mount opened before the sharing began.
type racingReader struct {
	dir        string
	fd, direct int
	mapping    []byte
	aligned    []byte // one block, for O_DIRECT
}

func (r *racingReader) path(name string) string { return filepath.Join(r.dir, name) }

// racingProbe is one way to observe one fact about a file.
type racingProbe struct {
	name   string
	byName bool // it follows the name to a file that replaced the first one
	// observe gets the fact from the mount, and expect from the model. Both look at the offset off if the fact is a byte.
	observe func(r *racingReader, off int64) (int64, error)
	expect  func(states []fileState, off int64) int64
	// needsSize: the kernel does not ask for the size in this call, so the probe suits only changes that keep the size.
	needsSize bool
	readsData bool
}

func latest(fact func(s fileState) int64) func([]fileState, int64) int64 {
	return func(states []fileState, _ int64) int64 { return fact(states[len(states)-1]) }
}

var expectSize = latest(func(s fileState) int64 { return s.size })

// packAttrs joins the attributes that the changes set. A time that the file system stamped counts as 0.
func packAttrs(size int64, mode, uid uint32, links uint64, mtime int64) int64 {
	if mtime > racingStepsMax {
		mtime = 0
	}
	const base = racingStepsMax + 2
	return (((size*0o1000+int64(mode&0o777))*base+int64(uid))*base+int64(links))*2 + mtime
}

var expectAttrs = latest(func(s fileState) int64 { return packAttrs(s.size, s.mode, s.uid, s.links, s.mtime) })

func packStat(st *unix.Stat_t) int64 {
	return packAttrs(st.Size, st.Mode, st.Uid, max(1, uint64(st.Nlink)), st.Mtim.Sec) //nolint:unconvert // 32 bits on arm64
}

func readByte(fd int, off int64) (int64, error) {
	var b [1]byte
	if n, err := unix.Pread(fd, b[:], off); n != 1 {
		return endOfFile, err
	}
	return int64(b[0]), nil
}

func sendByte(r *racingReader, off int64) (int64, error) {
	var pipe [2]int
	if err := unix.Pipe2(pipe[:], unix.O_CLOEXEC); err != nil {
		return 0, err
	}
	n, err := unix.Sendfile(pipe[1], r.fd, &off, 1)
	err = errors.Join(err, unix.Close(pipe[1]))
	var b [1]byte
	_, readErr := unix.Read(pipe[0], b[:])
	if err = errors.Join(err, readErr, unix.Close(pipe[0])); n != 1 {
		return endOfFile, err
	}
	return int64(b[0]), err
}

func mappedByte(r *racingReader, off int64) (b int64, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if recover() != nil {
			err = unix.EFAULT
		}
	}()
	return int64(r.mapping[off]), nil
}

var racingProbes = []racingProbe{
	{name: "read", readsData: true, expect: byteAt, observe: func(r *racingReader, off int64) (int64, error) { return readByte(r.fd, off) }},
	{name: "open and read", byName: true, readsData: true, expect: byteAt, observe: func(r *racingReader, off int64) (b int64, err error) {
		err = withFile(r.path("f"), unix.O_RDONLY, func(fd int) (err error) {
			b, err = readByte(fd, off)
			return err
		})
		return b, err
	}},
	{name: "O_DIRECT read", readsData: true, expect: byteAt, observe: func(r *racingReader, off int64) (int64, error) {
		within := off % int64(len(r.aligned))
		if n, err := unix.Pread(r.direct, r.aligned, off-within); int64(n) <= within {
			return endOfFile, err
		}
		return int64(r.aligned[within]), nil
	}},
	{name: "sendfile", needsSize: true, expect: byteAt, observe: sendByte},
	{name: "mapped read", needsSize: true, expect: byteAt, observe: mappedByte},
	{name: "seek to the end", expect: expectSize, observe: func(r *racingReader, _ int64) (int64, error) {
		return unix.Seek(r.fd, 0, unix.SEEK_END)
	}},
	{name: "fstat", expect: expectAttrs, observe: func(r *racingReader, _ int64) (int64, error) {
		var st unix.Stat_t
		err := unix.Fstat(r.fd, &st)
		return packStat(&st), err
	}},
	{name: "stat", byName: true, expect: expectAttrs, observe: func(r *racingReader, _ int64) (int64, error) {
		var st unix.Stat_t
		err := unix.Stat(r.path("f"), &st)
		return packStat(&st), err
	}},
	{
		name: "access", byName: true, expect: latest(func(s fileState) int64 { return int64(s.mode & 1) }),
		observe: func(r *racingReader, _ int64) (int64, error) {
			err := unix.Access(r.path("f"), unix.X_OK)
			if errors.Is(err, unix.EACCES) {
				return 0, nil
			}
			return 1, err
		},
	},
	{
		name: "getxattr", expect: latest(func(s fileState) int64 { return int64(s.xattr) }),
		observe: func(r *racingReader, _ int64) (int64, error) {
			var b [1]byte
			_, err := unix.Fgetxattr(r.fd, "user.a", b[:])
			return int64(b[0]), err
		},
	},
	{
		name: "readlink", byName: true, expect: latest(func(s fileState) int64 { return int64(s.linkTarget) }),
		observe: func(r *racingReader, _ int64) (int64, error) {
			target, err := os.Readlink(r.path("l"))
			if err != nil {
				return 0, err
			}
			return strconv.ParseInt(target, 10, 64)
		},
	},
	{
		name: "readdir", byName: true, expect: latest(func(s fileState) int64 { return int64(s.siblings) }),
		observe: func(r *racingReader, _ int64) (siblings int64, err error) {
			entries, err := os.ReadDir(r.dir)
			for _, e := range entries {
				if strings.HasPrefix(e.Name(), siblingPrefix) {
					siblings++
				}
			}
			return siblings, err
		},
	},
}
