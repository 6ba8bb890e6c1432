package vault

import (
	stderrors "errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/fscrypt"
)

// AdmitFlag is the flag of dfs init, dfs join, dfs disk add and dfs node adopt that leads to Dir.Admit.
const AdmitFlag = "--allow-unencrypted"

// kernelFeature exists if the kernel's ext4 can encrypt.
const kernelFeature = "/sys/fs/ext4/features/encryption"

// CheckSupport reports why a directory cannot become a vault. For a file system that cannot encrypt, the error is
// KindNotSupported, and names the remedy.
func CheckSupport(dir string) error {
	var volume unix.Statfs_t
	if err := unix.Statfs(dir, &volume); err != nil {
		return &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	unsupported := func(cause string) error {
		return errors.New(errors.KindNotSupported, "%s cannot be encrypted: %s", escape.ShellWord(dir), cause)
	}
	const otherMeans = "LUKS or ZFS's encryption with " + AdmitFlag
	if volume.Type != unix.EXT4_SUPER_MAGIC {
		return unsupported("it is not on ext4; use ext4, or " + otherMeans)
	}
	_, err := fscrypt.PolicyOf(dir)
	switch _, kernelErr := os.Stat(kernelFeature); {
	case stderrors.Is(err, unix.ENODATA):
		return nil
	case err == nil:
		return unsupported("another program encrypts it already; choose another directory, or add " + AdmitFlag)
	case !isUnsupported(err):
		return err
	case os.IsNotExist(kernelErr) && hostfile.Exists(filepath.Dir(kernelFeature)):
		return unsupported("the kernel lacks CONFIG_FS_ENCRYPTION; use another kernel, or " + otherMeans)
	}
	return unsupported("its ext4 lacks the feature encrypt; run: tune2fs -O encrypt " + deviceOf(dir) +
		" (some kernels need the file system unmounted for that), or use " + otherMeans)
}

func isUnsupported(err error) bool {
	return stderrors.Is(err, unix.EOPNOTSUPP) || stderrors.Is(err, unix.ENOTTY)
}

// deviceOf returns the block device below dir as a word for a shell.
func deviceOf(dir string) string {
	var stat unix.Stat_t
	if unix.Stat(dir, &stat) == nil {
		link := fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(stat.Dev), unix.Minor(stat.Dev))
		if target, err := os.Readlink(link); err == nil {
			return escape.ShellWord("/dev/" + filepath.Base(target))
		}
	}
	return "DEVICE"
}
