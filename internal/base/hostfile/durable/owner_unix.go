//go:build unix

package durable

import (
	"os"
	"syscall"
)

func inheritOwner(f *os.File, dir string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	var owner syscall.Stat_t
	if err := syscall.Stat(dir, &owner); err != nil || owner.Uid == 0 {
		return err
	}
	return f.Chown(int(owner.Uid), int(owner.Gid))
}
