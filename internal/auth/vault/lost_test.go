package vault

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"dfs/internal/base/hostfile/fscrypt"
	"dfs/tests/support/smalldisk"
)

// follow runs the command at the end of an error.
func follow(t *testing.T, err error) {
	t.Helper()
	says(t, err, "run: ")
	if t.Failed() {
		t.FailNow()
	}
	_, command, _ := strings.Cut(err.Error(), "run: ")
	smalldisk.Run(t, "sh", "-c", command)
}

func TestInnerInLostAndFound(t *testing.T) {
	disk, mounted := smalldisk.Encryptable(t, "32M")
	recovery, recipient := newKey(t)
	d, other := At(filepath.Join(disk, "my store")), At(filepath.Join(disk, "other"))
	for _, v := range []Dir{d, other} {
		must(t, os.Mkdir(v.Path, 0o700))
		must(t, v.Create(recipient, writeLetter))
	}
	must(t, d.KeepSentinel(Sentinel{File: "node.json", Magic: "dfs-node", Version: 3}))
	// A mount namespace that another test has made meanwhile keeps the file system mounted, with a journal that would undo
	// the damage. So the test flushes it, and goes on with a copy.
	image := filepath.Join(t.TempDir(), "image")
	smalldisk.Run(t, "mount", "-o", "remount,ro", disk)
	smalldisk.Run(t, "cp", mounted, image)
	smalldisk.Run(t, "umount", disk)
	smalldisk.Run(t, "debugfs", "-w", "-R", `unlink "/my store/encrypted"`, image)
	smalldisk.Run(t, "debugfs", "-w", "-R", "unlink /other/encrypted", image)
	if out, err := exec.Command("e2fsck", "-fy", image).CombinedOutput(); !strings.Contains(string(out), "lost+found") {
		t.Fatalf("%v: %s", err, out)
	}
	smalldisk.Run(t, "mount", "-o", "loop", image, disk)

	says(t, d.Create(recipient, writeLetter), "keep wraps")
	_, err := d.Data()
	says(t, err, "keep wraps, which has its only keys; in ")
	says(t, err, "it is probably #")
	follow(t, err)
	opensWith(t, d, recovery)

	must(t, os.Rename(filepath.Join(disk, "lost+found"), filepath.Join(disk, "unreadable")))
	_, err = other.State()
	says(t, err, "look for it in lost+found")
	must(t, os.Truncate(other.wrapPath(RecoveryWrap), 10))
	says(t, other.Create(recipient, writeLetter), "lost+found")

	must(t, os.Rename(d.wrapPath(""), filepath.Join(disk, "moved")))
	for _, typed := range []string{recovery, "five words that nobody guesses"} {
		_, err = d.KeyFor(typed)
		says(t, err, "lost+found")
	}
}

func TestSubdirectoriesInLostAndFound(t *testing.T) {
	disk, _ := smalldisk.Encryptable(t, "32M")
	recovery, recipient := newKey(t)
	d := newDir(t, disk)
	must(t, d.Create(recipient, writeLetter))
	orphan, inner := filepath.Join(disk, "lost+found", "#11"), filepath.Join(disk, "lost+found", "#12")
	must(t, os.Mkdir(filepath.Join(d.Inner(), "blocks"), 0o700))
	must(t, os.Rename(filepath.Join(d.Inner(), "blocks"), orphan))
	lock(t, d)

	hidden := filepath.Join(disk, "hidden")
	must(t, os.Rename(d.Inner(), hidden))
	_, err := d.State()
	says(t, err, "#11")
	if strings.Contains(err.Error(), "mv ") {
		t.Errorf("a subdirectory alone gives %v", err)
	}

	must(t, os.Rename(hidden, inner))
	_, err = d.State()
	says(t, err, "#11, #12")
	follow(t, err)
	opensWith(t, d, recovery)
}

func TestAdviceForACopy(t *testing.T) {
	disk, _ := smalldisk.Encryptable(t, "32M")
	_, recipient := newKey(t)
	d, copied := newDir(t, disk), At(t.TempDir())
	must(t, d.Create(recipient, func(draft string, _ fscrypt.Key) error {
		return os.WriteFile(filepath.Join(draft, "node.json"), []byte(`{"body": {"node": "a"}}`), 0o600)
	}))
	smalldisk.Run(t, "cp", "-aT", d.Path, copied.Path)
	must(t, os.WriteFile(filepath.Join(copied.Path, keyName), []byte("the owner's file"), 0o600))
	_, err := copied.State()
	follow(t, err)
	smalldisk.Run(t, "grep", "-rq", "the owner's file", copied.Path)
	if state, err := copied.State(); state != Plain {
		t.Errorf("beside its old wraps, the copy is %q, %v", state, err)
	}

	must(t, os.MkdirAll(filepath.Join(copied.Inner(), "name-in-ciphertext"), 0o700))
	if _, err = copied.State(); err == nil || strings.Contains(err.Error(), "mv ") {
		t.Errorf("a directory that cannot be read gives %v", err)
	}
}
