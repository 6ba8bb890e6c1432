package backupset

import (
	"bytes"
	"context"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/backup/repo"
	"dfs/backup/target"
	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/internal/wire/snapshotpb"
	"dfs/tests/support/expect"
)

const (
	chainID       = "0123abcd"
	chainSnapshot = "backup-" + chainID + "-000001"
)

// storedChain is a directory with one backup, and the cluster that has made it.
type storedChain struct {
	*testing.T
	blockstore.SnapshotReader
	dir, cluster string
	runs         map[string]*snapshotpb.BackupRun // by place
	noSnapshots  error                            // why the cluster takes none
	taken        map[string]bool
}

func newStoredChain(t *testing.T, to archive.Recipients) *storedChain {
	s := &storedChain{T: t, dir: t.TempDir(), cluster: "one", runs: map[string]*snapshotpb.BackupRun{},
		taken: map[string]bool{}}
	var file bytes.Buffer
	header := archive.Header{Cluster: s.cluster, Name: chainSnapshot, Snapshot: archive.Point{View: 1, UnixNano: 1},
		Recipients: to.Digest()}
	expect.NoError(t, expect.Value(archive.NewWriter(&file, header)).Finish())
	s.write("000001.dfsb", file.Bytes())
	s.write("directory.json", expect.Value(jsonfile.Encode("dfs-backup-directory", 1, map[string]string{"id": chainID})))
	s.write("backup.log", []byte("a file of the owner"))
	return s
}

func (s *storedChain) write(name string, data []byte) {
	expect.NoError(s, os.WriteFile(filepath.Join(s.dir, name), data, 0o600))
}

func (s *storedChain) files() map[string]string {
	files := map[string]string{}
	for _, e := range expect.Value(os.ReadDir(s.dir)) {
		files[e.Name()] = string(expect.Value(os.ReadFile(filepath.Join(s.dir, e.Name()))))
	}
	return files
}

func (*storedChain) Snapshots(context.Context) ([]blockstore.Snapshot, error) {
	return []blockstore.Snapshot{{View: 1, Name: chainSnapshot}}, nil
}

func (s *storedChain) Last(_ context.Context, place string) (*snapshotpb.BackupRun, error) {
	return s.runs[place], nil
}

func (s *storedChain) Record(_ context.Context, run *snapshotpb.BackupRun) error {
	s.runs[run.GetPlace()] = run
	return nil
}

func (s *storedChain) source() backup.Cluster {
	create := func(_ context.Context, name string) error {
		if s.taken[name] {
			return errors.Of(errors.KindExist)
		} else if s.noSnapshots == nil {
			s.taken[name] = true
		}
		return s.noSnapshots
	}
	remove := func(_ context.Context, name string) error {
		delete(s.taken, name)
		return nil
	}
	return backup.Cluster{ID: s.cluster, Reader: s, Runs: s, CreateSnapshot: create, RemoveSnapshot: remove}
}

func (s *storedChain) trySwitch(o SaveOptions) error {
	quiet := Observer{Begin: func(string) flow.Reporter { return flow.Reporter{} }}
	return Chain{Path: s.dir, Observer: quiet}.Switch(s.Context(), s.source(), o)
}

// wantSwitch returns the id of the new repository.
func (s *storedChain) wantSwitch(o SaveOptions) string {
	s.Helper()
	before := s.files()
	expect.NoError(s, s.trySwitch(o))
	after := s.files()
	for _, name := range []string{"000001.dfsb", "directory.json", "backup.log"} {
		if after[name] != before[name] {
			s.Errorf("%s has changed", name)
		}
	}
	r := expect.Value(repo.Dial(s.Context(), expect.Value(target.Parse(s.dir)), target.Options{}))
	defer r.Target.Close()
	if r.Recipients.Digest() != o.Recipients.Digest() {
		s.Errorf("the repository has the recipients %q", r.Recipients.Texts())
	}
	return r.ID
}

// wantRefusal tries twice, because a refusal must not record anything that lets the next run pass.
func (s *storedChain) wantRefusal(o SaveOptions, kind errors.Kind, text string) {
	s.Helper()
	before := s.files()
	for range 2 {
		expect.Error(s, s.trySwitch(o), kind, text)
	}
	if !maps.Equal(before, s.files()) {
		s.Error("a refused run has changed the directory")
	}
	for _, run := range s.runs {
		if run.GetDirectoryId() == chainID && run.GetUnfinished() == chainSnapshot {
			return
		}
	}
	s.Error("status will not report the refusal")
}

func newRecipients(t *testing.T) archive.Recipients {
	_, recipient, err := archive.GenerateKey()
	expect.NoError(t, err)
	return expect.Value(archive.ParseRecipients([]string{recipient}))
}

func TestSwitchKeepsTheIDAndTheRecipients(t *testing.T) {
	for _, to := range []archive.Recipients{{}, newRecipients(t)} {
		if id := newStoredChain(t, to).wantSwitch(SaveOptions{Recipients: to}); id != chainID {
			t.Errorf("the repository has the id %s, so the chain's snapshot would stay", id)
		}
	}
	s := newStoredChain(t, archive.Recipients{})
	s.write("directory.json", []byte("damaged"))
	s.wantSwitch(SaveOptions{})
}

func TestSwitchNeverDropsEncryptionUnasked(t *testing.T) {
	for name, spoil := range map[string]func(*storedChain){
		"finished":   func(*storedChain) {},
		"unreadable": func(s *storedChain) { s.write("000001.dfsb", []byte("damaged")) },
		"unfinished": func(s *storedChain) { expect.NoError(s, os.Rename(s.dir+"/000001.dfsb", s.dir+"/000001.partial")) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newStoredChain(t, newRecipients(t))
			spoil(s)
			for _, o := range []SaveOptions{{}, {Full: true}, {NoEncryption: true}} {
				s.wantRefusal(o, errors.KindInvalid, "--full --no-encryption")
			}
			s.wantSwitch(SaveOptions{Full: true, NoEncryption: true})
		})
	}
}

func TestSwitchToAnotherKindOfBackupsNeedsFull(t *testing.T) {
	other := SaveOptions{Recipients: newRecipients(t)}
	newStoredChain(t, newRecipients(t)).wantRefusal(other, errors.KindInvalid, "other recipients")
	s := newStoredChain(t, archive.Recipients{})
	s.wantRefusal(other, errors.KindInvalid, "not encrypted")
	s.cluster = "two"
	s.wantRefusal(SaveOptions{}, errors.KindForeign, "backups of cluster one")
	newer := []byte(s.files()["000001.dfsb"])
	newer[8]++
	s.write("000002.dfsb", newer)
	s.wantRefusal(SaveOptions{}, errors.KindTooNew, "use a newer dfs")
	other.Full = true
	s.wantSwitch(other)
}

func TestSwitchChecksTheMountPoint(t *testing.T) {
	afterAnotherDisk := func() *storedChain {
		s := newStoredChain(t, archive.Recipients{})
		backup.RecordRepositoryRun(t.Context(), s.source(), "ffffffff", expect.Value(target.Parse(s.dir)), "", flow.Reporter{})
		return s
	}
	afterAnotherDisk().wantSwitch(SaveOptions{})
	s := afterAnotherDisk()
	for _, run := range s.runs {
		run.MountPoint = "/mnt/usb"
	}
	s.wantRefusal(SaveOptions{}, errors.KindForeign, "was on the mount point /mnt/usb")
	s.wantSwitch(SaveOptions{Moved: true})
}

func TestSwitchNeedsAClusterThatTakesSnapshots(t *testing.T) {
	s := newStoredChain(t, archive.Recipients{})
	s.noSnapshots = errors.New(errors.KindTimeout, "check that mount")
	s.wantRefusal(SaveOptions{Full: true}, errors.KindTimeout, "check that mount")
	s.noSnapshots = nil
	s.taken["backup-"+chainID+"-trial"] = true // by a run that was killed
	s.wantSwitch(SaveOptions{})
	if len(s.taken) > 0 {
		t.Errorf("snapshots are left: %v", s.taken)
	}
}

func TestSwitchOverwritesNoFile(t *testing.T) {
	for _, name := range []string{"config", "ballast", "index"} {
		s := newStoredChain(t, archive.Recipients{})
		s.write(name, []byte("a note"))
		s.wantRefusal(SaveOptions{}, errors.KindNotEmpty, name)
	}
}

func TestSwitchWaitsForNoOtherRun(t *testing.T) {
	s := newStoredChain(t, archive.Recipients{})
	lock := expect.Value(lockfile.LockDir(s.dir))
	defer lock.Close()
	expect.Error(t, s.trySwitch(SaveOptions{}), errors.KindBusy, "another backup or prune")
}

func TestSwitchThatWasKilledBeforeTheConfigIsRepeated(t *testing.T) {
	s := newStoredChain(t, archive.Recipients{})
	s.wantSwitch(SaveOptions{})
	for _, name := range []string{"config", "config.2"} {
		expect.NoError(t, os.Rename(filepath.Join(s.dir, name), filepath.Join(s.dir, name+".1"+target.TemporarySuffix)))
	}
	if IsRepository(s.dir) {
		t.Error("the directory counts as a repository")
	}
	s.wantSwitch(SaveOptions{})
}
