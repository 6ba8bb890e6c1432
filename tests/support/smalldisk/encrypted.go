package smalldisk

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"dfs/internal/base/hostfile/fscrypt"
	"dfs/tests/support/loopdev"
)

// Encrypted is an unlocked, encrypted directory on an ext4 of its own. Its faults lie below the page cache.
type Encrypted struct {
	Dir   string
	t     testing.TB
	image string
}

// NewEncrypted is Encryptable with such a directory.
func NewEncrypted(t testing.TB, size string) *Encrypted {
	t.Helper()
	root, image := Encryptable(t, size)
	e := &Encrypted{Dir: filepath.Join(root, "encrypted"), t: t, image: image}
	key := fscrypt.NewKey()
	e.check(cmp.Or(os.Mkdir(e.Dir, 0o700), fscrypt.AddKey(root, key), fscrypt.SetPolicy(e.Dir, key.ID())))
	return e
}

// Rot flips the byte at an offset of a file on the device.
func (e *Encrypted) Rot(path string, off int64) {
	e.t.Helper()
	const fibmap, blockBytes = 1, 4096
	f, err := os.Open(path)
	e.check(err)
	block := int32(off / blockBytes)
	e.check(cmp.Or(ioctl(f, fibmap, &block), f.Close()))
	if block == 0 {
		e.t.Fatalf("%s has a hole at offset %d", path, off)
	}
	image, err := os.OpenFile(e.image, os.O_RDWR, 0)
	e.check(err)
	at := int64(block)*blockBytes + off%blockBytes
	var stored [1]byte
	_, err = image.ReadAt(stored[:], at)
	e.check(err)
	_, err = image.WriteAt([]byte{^stored[0]}, at)
	e.check(cmp.Or(err, image.Close()))
}

func ioctl(f *os.File, request uintptr, arg *int32) error {
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), request, uintptr(unsafe.Pointer(arg))); errno != 0 {
		return os.NewSyscallError("ioctl", errno)
	}
	return nil
}

// Kill makes the device fail each request. The file system learns of that only by its next request.
func (e *Encrypted) Kill() {
	e.t.Helper()
	Run(e.t, "sync", "--file-system", e.Dir)
	device, err := exec.Command("losetup", "--noheadings", "--output", "NAME", "--associated", e.image).Output()
	e.check(err)
	const oneSector = 512 // Linux 6.1 takes a size of 0 for no limit
	loopdev.Resize(e.t, strings.TrimSpace(string(device)), e.image, oneSector)
}

func (e *Encrypted) check(err error) {
	e.t.Helper()
	if err != nil {
		e.t.Fatal(err)
	}
}
