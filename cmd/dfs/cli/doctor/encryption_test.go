package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/admin"
	"dfs/internal/auth/vault"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
)

func TestVaultIsMeasuredInsideOrNamedAsLocked(t *testing.T) {
	dir, _ := smalldisk.Encryptable(t, "32M")
	_, recovery, err := vault.NewRecoveryKey()
	mustSucceed(t, err)
	store := vault.At(dir)
	mustSucceed(t, store.Create(recovery, func(string, fscrypt.Key) error { return nil }))
	want(t, OK, "AES", func(c check) { checkCipher(c, false) })
	if diskFinding(t, Subject{Data: dir}, "a sync of 4 KiB in "+store.Inner()) == nil {
		t.Error("the encrypted directory was not measured")
	}
	id, err := store.ID()
	mustSucceed(t, err)
	mustSucceed(t, fscrypt.RemoveKey(dir, id))
	for isConfigured, next := range map[bool]string{true: "another member, or run: dfs unlock", false: "dfs unlock " + dir} {
		want(t, Problem, next, func(c check) {
			if !checkDataDir(t.Context(), c, dir, isConfigured) || len(c.report.Findings) != 1 {
				t.Errorf("a locked store:\n%s", c.report)
			}
		})
	}
}

func TestCopyThatLostItsEncryption(t *testing.T) {
	dir := t.TempDir()
	mustSucceed(t, os.Mkdir(vault.At(dir).Inner(), 0o700))
	want(t, Problem, "file-by-file copy", func(c check) { checkDataDir(t.Context(), c, dir, true) })
}

func TestSwap(t *testing.T) {
	const heading = "Filename\tType\tSize\tUsed\tPriority\n"
	want(t, OK, "no swap", machineWith(t, map[string]string{"proc/swaps": heading}).checkSwap)
	for device, level := range map[string]Level{"sda2": Warning, "zram0": OK, "luks": OK, "lvm-on-luks": OK, "lvm-mixed": Warning} {
		m := machineWith(t, map[string]string{"proc/swaps": heading + `/my\040swap file 1024 0 -2` + "\n", "my swap": "",
			"sda2/dev": "", "zram0/dev": "", "luks/dm/uuid": "CRYPT-LUKS2-1", "sys/dev/block/other": "",
			"lvm-on-luks/slaves/dm-0/dm/uuid": "CRYPT-LUKS2-1",
			"lvm-mixed/slaves/dm-0/dm/uuid":   "CRYPT-LUKS2-1", "lvm-mixed/slaves/sdb/dev": ""})
		var stat unix.Stat_t
		mustSucceed(t, unix.Stat(m.path("my swap"), &stat))
		number := fmt.Sprintf("%d:%d", unix.Major(stat.Dev), unix.Minor(stat.Dev))
		mustSucceed(t, os.Symlink(m.path(device), filepath.Join(m.path("sys/dev/block"), number)))
		want(t, level, "swap", m.checkSwap)
	}
}

func TestEncryptionFindings(t *testing.T) {
	want(t, Warning, "70 MiB/s", func(c check) { checkCipher(c, true) })
	s := &admin.Status{Nodes: []admin.Node{{ID: "c", Address: "c:1", State: admin.StateLocked}},
		Encryption: &admin.Encryption{Notes: []admin.Warning{{Kind: admin.NoteBackup, Cause: "open", Next: "encrypt it"}}}}
	want(t, Warning, "encrypt it", func(c check) { checkBackupEncryption(c, s) })
	want(t, Skipped, "node c at c:1, which is locked", probeAll(t.Context(), nil, s.Nodes)[0].judgeNetwork)
}

func TestUpdatedbMustKeepOutOfAnEncryptedCluster(t *testing.T) {
	root := t.TempDir()
	expect.NoError(t, os.Mkdir(root+"/etc", 0o755))
	expect.WriteFile(t, root+"/etc/updatedb.conf", `PRUNEFS="fuse.dfs"`)
	for _, c := range []struct {
		isNode, isEncrypted bool
		warnings            int
	}{{isNode: true, isEncrypted: true, warnings: 1}, {isNode: true}, {warnings: 1}} {
		r := new(Report)
		machine{root: root, isNode: c.isNode}.checkUpdatedb(r.check("mounts"), c.isEncrypted)
		if r.Warnings != c.warnings {
			t.Errorf("%+v:\n%s", c, r)
		}
	}
}
