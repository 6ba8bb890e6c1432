package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"dfs/admin"
	"dfs/host/updatedb"
	"dfs/internal/base/escape"
)

func checkCipher(c check, lacksAES bool) {
	if lacksAES {
		c.add(Warning, "the processor has no AES instructions, so it encrypts only about 70 MiB/s",
			"in a virtual machine, pass the host's processor through; otherwise accept that speed, or replace the machine")
		return
	}
	c.ok("the processor has AES instructions")
}

// checkUpdatedb is for a machine that mounts dfs. It spares only a node that is not encrypted, because a client cannot tell.
func (m machine) checkUpdatedb(c check, isEncrypted bool) {
	isPlainNode := m.isNode && !isEncrypted
	if remedy := updatedb.Remedy(m.path(updatedb.SystemFile)); remedy != nil && !isPlainNode {
		c.add(Warning, "updatedb writes the names of the files in dfs to this machine's disk, without encryption",
			"run as root: "+escape.ShellWords(remedy)+" && updatedb")
	}
}

// checkSwap warns of swap that may put a node's memory, with its keys and file data, on a disk in the clear.
func (m machine) checkSwap(c check) {
	table, err := os.ReadFile(m.path("proc/swaps"))
	if err != nil {
		c.add(Skipped, "the swap is unknown: "+err.Error(), "")
		return
	}
	var exposed []string
	for line := range strings.Lines(string(table)) {
		if !strings.HasPrefix(line, "/") { // the heading
			continue
		}
		path := strings.ReplaceAll(strings.Fields(line)[0], `\040`, " ")
		if !isPrivateDevice(m.deviceOfSwap(path)) {
			exposed = append(exposed, path)
		}
	}
	if len(exposed) == 0 {
		c.ok("no swap reaches a disk unencrypted")
		return
	}
	c.add(Warning, "this swap is not known to be encrypted, and may keep keys and file data: "+strings.Join(exposed, ", "),
		"turn it off and wipe it, use zram, or give it a random key in /etc/crypttab")
}

// deviceOfSwap returns the directory in sysfs of a swap device, or of the device below a swap file. It is "" if there is none.
func (m machine) deviceOfSwap(path string) string {
	var stat unix.Stat_t
	if unix.Stat(m.path(path), &stat) != nil {
		return ""
	}
	number := stat.Dev
	if stat.Mode&unix.S_IFMT == unix.S_IFBLK {
		number = stat.Rdev
	}
	dir, _ := filepath.EvalSymlinks(m.path(fmt.Sprintf("sys/dev/block/%d:%d", unix.Major(number), unix.Minor(number))))
	return dir
}

// isPrivateDevice reports whether a block device is memory, is dm-crypt, or lies only on such devices, as LVM on LUKS does.
func isPrivateDevice(dir string) bool {
	if dir == "" {
		return false
	}
	uuid, _ := os.ReadFile(filepath.Join(dir, "dm/uuid")) // only the device mapper has one
	isCrypt := strings.HasPrefix(string(uuid), "CRYPT-LUKS") || strings.HasPrefix(string(uuid), "CRYPT-PLAIN")
	if isCrypt || strings.HasPrefix(filepath.Base(dir), "zram") {
		return true
	}
	below, _ := os.ReadDir(filepath.Join(dir, "slaves")) // a partition has none
	return len(below) > 0 && !slices.ContainsFunc(below, func(e os.DirEntry) bool {
		return !isPrivateDevice(filepath.Join(dir, "slaves", e.Name()))
	})
}

func checkBackupEncryption(c check, s *admin.Status) {
	if s.Encryption == nil {
		return
	}
	for _, note := range s.Encryption.Notes {
		if note.Kind == admin.NoteBackup {
			c.add(Warning, note.Cause, note.Next)
		}
	}
}
