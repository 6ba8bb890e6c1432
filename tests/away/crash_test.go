package away

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"dfs/fileserver/mounting"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/internal/vocab/lockstate"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

// TestSuccessorEndsACrashedSession kills the mount. Its session would stay absent for days, because nobody needs its locks.
func TestSuccessorEndsACrashedSession(t *testing.T) {
	tier.Long(t)
	s := startSite(t, "lists")
	for _, hasRebooted := range []bool{false, true} {
		s.writeSynced(s.laptop, todoPath, "before the crash")
		s.laptop.Kill()
		crashed := s.awaitSession(lockstate.Absent)
		if hasRebooted {
			s.changeBootID()
		}
		s.laptop.Start()
		if s.awaitSession(lockstate.Active) == crashed {
			t.Fatalf("the new mount goes on with session %d", crashed)
		}
		expect.Content(t, s.laptop.Path(todoPath), "before the crash")
	}
	expect.Contains(t, expect.ReadFile(t, s.laptop.Log), "the session file is from before this machine's start")
}

// changeBootID makes the laptop's session file look as it would after a reboot.
func (s *site) changeBootID() {
	const magic, version = "dfs-session", 2
	path := filepath.Join("/var/lib/dfs", mounting.FileName(s.laptop.Dir, ".json"))
	var record json.RawMessage
	must(s.t, jsonfile.Decode([]byte(expect.ReadFile(s.t, path)), magic, version, &record))
	boot := bytes.TrimSpace([]byte(expect.ReadFile(s.t, "/proc/sys/kernel/random/boot_id")))
	record = bytes.ReplaceAll(record, boot, []byte("an earlier boot"))
	content, err := jsonfile.Encode(magic, version, record)
	must(s.t, err)
	// Any unmount on this machine, as by another test, removes the session files of earlier boots. It leaves links alone.
	changed := filepath.Join(s.Dir, "session.json")
	must(s.t, os.WriteFile(changed, content, 0o600))
	must(s.t, os.Remove(path))
	must(s.t, os.Symlink(changed, path))
}
