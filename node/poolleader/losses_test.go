package poolleader_test

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/admin"
	"dfs/fs"
	"dfs/fs/fsck"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/node/maintenance"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/recovery/repair"
	"dfs/tests/support/simdisk"
	"dfs/wal"
)

// lossSite has lost all data of the files a, b and c. The snapshot "early" is older than they are, and "night" has them.
type lossSite struct {
	*site
	operator *admin.Client
}

func runAfterLoss(t *testing.T, test func(lossSite)) {
	run(t, []int{30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		operator, err := admin.Dial(s.t.Context(), []string{"a:1"}, admin.Options{Dial: s.dial})
		s.must(err)
		defer operator.Close()
		_, err = operator.CreateSnapshot(s.t.Context(), "early")
		s.must(err)
		for _, name := range []string{"a", "b", "c"} {
			s.must(s.write(name, mib))
		}
		request := &poolpb.ForgetRequest{Disks: s.ids(s.idle(), "a", "b"), AcceptLoss: true}
		_, err = operator.CreateSnapshot(s.t.Context(), "night")
		s.must(err)
		_, err = s.admin().Forget(s.t.Context(), request)
		s.must(err)
		s.await("lost data", func(p report.Pool) bool { return p.Safety.LostBytes == 3*mib })
		test(lossSite{s, operator})
	})
}

func accepting(path string, log func(string)) repair.Options {
	return repair.Options{Accepted: path, Progress: func(admin.FsckProgress) {}, Log: log}
}

func (s lossSite) repair(ctx context.Context, log func(string)) error {
	_, err := repair.Run(ctx, s.operator, s.client, accepting("/", log))
	return err
}

// wantLost compares the list of lost files, in which a "0" follows each zeroed one, and waits for the status to agree.
func (s lossSite) wantLost(want string) {
	s.t.Helper()
	files, _, err := s.operator.LostFiles(s.t.Context(), nil)
	s.must(err)
	var names []string
	for _, f := range files {
		if f.Zeroed {
			f.Path += "0"
		}
		names = append(names, f.Path)
	}
	if got := strings.Join(names, " "); got != want {
		s.t.Fatalf("the lost files are %q, want %q", got, want)
	}
	s.await("the count", func(p report.Pool) bool { return p.ZeroedFiles == strings.Count(want, "0") })
}

func TestARepairZeroesOnlyWhatIsAccepted(t *testing.T) {
	runAfterLoss(t, func(s lossSite) {
		for _, step := range []struct{ accepted, lost string }{{"", "/a /b /c"}, {"/b", "/a /c /b0"}} {
			report, err := repair.Run(s.t.Context(), s.operator, s.client, accepting(step.accepted, func(string) {}))
			s.must(err)
			if report.Err() == nil || !slices.ContainsFunc(report.Repairs, fsck.Repair.ZeroesUnreadableData) {
				s.t.Errorf("with --accept-loss %q, the report shows no loss: %s", step.accepted, report.Text)
			}
			s.wantLost(step.lost)
		}
	})
}

// trim takes a block away past all file servers.
func (s lossSite) trim(at wal.Addr) {
	ctx := s.t.Context()
	session, err := maintenance.Open(ctx, s.client, "damage", nil)
	s.must(err)
	defer session.Close()
	op := wal.Op{AllocDelta: -1}
	op.Trim(wal.Span{VDisk: at.VDisk, Block: at.Block, Count: 1})
	_, err = session.Log.Commit(&op)
	s.must(err)
	s.must(session.Log.Flush(ctx, 0))
}

func TestVanishedBlocksCostAFileItsNamesUntilTheLossIsAccepted(t *testing.T) {
	runAfterLoss(t, func(s lossSite) {
		ctx := s.t.Context()
		for _, name := range []string{"a", "b", "c"} {
			s.remove(name)
		}
		e, h, _, err := s.files.Create(ctx, nil, fs.RootIno, "sparse", 0o644, syscall.O_RDWR)
		s.must(err)
		_, err = s.files.Write(ctx, h, content("sparse", 3*wal.BlockSize), wal.BlockSize, fs.WriteOptions{})
		s.must(err)
		s.must(s.files.Release(ctx, h))
		_, err = s.files.Link(ctx, nil, e.Attr.Ino, fs.RootIno, "link")
		s.must(err)
		s.must(s.files.SyncAll(ctx))
		s.trim(layout.DataAddr(uint64(e.Attr.Ino), 2))
		wantNames := func(names ...string) {
			for _, name := range names {
				if found, err := s.files.Lookup(ctx, nil, fs.RootIno, name); err != nil || found.Attr.Ino != e.Attr.Ino {
					s.t.Fatalf("%s is no name of the file: %v", name, err)
				}
			}
		}

		_, err = repair.Run(ctx, s.operator, s.client, accepting("", func(string) {}))
		s.must(err)
		wantNames("sparse.dfs-partial", "link.dfs-partial")
		s.must(s.write("sparse", 0))
		s.must(repair.AcceptLoss(ctx, s.operator, s.client, accepting("/link", func(string) {})))
		wantNames("sparse.dfs-partial", "link")
		s.wantLost("")
	})
}

func TestZeroedFilesStayListed(t *testing.T) {
	runAfterLoss(t, func(s lossSite) {
		ctx := s.t.Context()
		interrupted, cancel := context.WithCancel(ctx)
		defer cancel()
		err := s.repair(interrupted, func(text string) {
			if strings.Contains(text, "read as zeros") && interrupted.Err() == nil {
				s.await("the first hole", func(p report.Pool) bool { return p.Safety.UnusedLostBytes > 0 })
				s.wantLost("/a /b /c /a0") // what a kill would leave now
				cancel()
			}
		})
		if err == nil {
			s.t.Fatal("the repair was not interrupted")
		}
		s.must(s.repair(ctx, func(string) {}))
		s.wantLost("/a0 /b0 /c0")

		s.must(s.files.Rename(ctx, nil, fs.RootIno, "b", fs.RootIno, "cd", 0))
		s.must(s.write("a", mib/2))
		s.wantLost("/a0 /cd0 /c0")
		s.must(s.write("a", mib))
		s.wantLost("/cd0 /c0")

		accept := func() error { return repair.AcceptLoss(ctx, s.operator, s.client, accepting("/c", func(string) {})) }
		s.must(accept())
		if err := accept(); !errors.Is(err, errors.KindNotExist) {
			s.t.Errorf("giving up a file that is not listed: %v", err)
		}
		s.stop(s.leader())
		time.Sleep(10 * time.Second)
		s.wantLost("/cd0")
		s.remove("cd")
		s.wantLost("")
	})
}

func TestAFullStoreKeepsARepairFromZeroing(t *testing.T) {
	runAfterLoss(t, func(s lossSite) {
		ctx := s.t.Context()
		var err error
		for i := 0; err == nil && i < 16*mib/slot.BlockSize; i++ {
			_, err = s.files.Mkdir(ctx, nil, fs.RootIno, strconv.Itoa(i), 0o700)
		}
		if !errors.Is(err, errors.KindNoSpace) {
			s.t.Fatalf("the store is not full: %v", err)
		}
		err = s.repair(ctx, func(string) {})
		if !errors.Is(err, errors.KindNoSpace) || !strings.Contains(err.Error(), "zeroed-files") ||
			!strings.Contains(err.Error(), "remove files") {
			s.t.Errorf("the repair ended with %v", err)
		}
		s.wantLost("/a /b /c")
	})
}

func TestStatusNamesTheSnapshotWithLostData(t *testing.T) {
	runAfterLoss(t, func(s lossSite) {
		for _, name := range []string{"a", "b", "c"} {
			s.remove(name)
		}
		s.await("the snapshot's name", func(p report.Pool) bool {
			return !p.Safety.FilesLackData() && slices.Equal(p.DamagedSnapshots, []string{"night"})
		})
		s.must(s.operator.RemoveSnapshot(s.t.Context(), "night"))
		s.await("no loss", func(p report.Pool) bool { return p.Safety.LostBytes == 0 && len(p.DamagedSnapshots) == 0 })
	})
}
