package sftpd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/admin"
	"dfs/share/trash"
)

func TestTheTrashHarmsNobody(t *testing.T) {
	t.Parallel()
	s := startAppShare(t)
	for name, test := range map[string]func(*testing.T, app){
		"owner": s.testOnlyTheOwnerFindsAVersion, "hopeless": s.testNothingYieldsInVain, "spared": s.testAFailedUploadAfterDays,
		"atomic": s.testAReplacedNameStays, "unreadable": s.testAnUnreadableFile,
	} {
		t.Run(name, func(t *testing.T) {
			s.Add(t, name)
			test(t, s.connect(t, name))
		})
	}
}

func (s *appShare) testOnlyTheOwnerFindsAVersion(t *testing.T, a app) {
	ben := s.connect(t, "ben")
	a.put("/shared/diary", "1")
	a.put("/shared/diary", "2")
	ben.put("/shared/diary", "3")
	a.put("/shared/saved", "4")
	must(t, a.PosixRename("/shared/saved", "/shared/diary"))
	must(t, a.Rename("/shared/diary", "diary"))
	a.put("/shared/gone", "5")
	must(t, ben.Remove("/shared/gone"))
	must(t, s.Homes.WriteFile("/shared/scan", []byte("6"), 0o666)) // its owner has no account
	must(t, ben.Remove("/shared/scan"))
	ben.wantTrash("/shared", "scan=") // he reads it only after a restore
	ben.restoreAll("/shared")
	ben.wantContent("/shared/scan", "6")
	must(t, ben.Remove("/shared/scan"))
	bin, err := trash.Open(ben.user, "/shared")
	must(t, err)
	for _, dir := range []string{"/files", "/info"} {
		if names, err := ben.ReadDir(bin.Path() + dir); err != nil || len(names) > 0 {
			t.Errorf("%s lists %d names (%v)", dir, len(names), err)
		}
	}
	must(t, bin.Empty(t.Context()))
	ben.wantTrash("/shared", "")
	a.wantTrash("/shared", "diary=1 diary=2 diary=3 gone=5")
	a.restoreAll("/shared")
	ben.wantContent("/shared/gone", "5")
}

func (a app) restoreAll(top string) {
	bin, err := trash.Open(a.user, top)
	must(a.t, err)
	listing, err := bin.List(a.t.Context())
	must(a.t, err)
	for _, entry := range listing.Entries {
		_, err := bin.Restore(a.t.Context(), entry.Key)
		must(a.t, err)
	}
}

func (s *appShare) testNothingYieldsInVain(t *testing.T, a app) {
	a.put("stays", strings.Repeat("s", 8*mib))
	a.put("deleted", strings.Repeat("d", 4*mib))
	must(t, a.Remove("deleted"))
	must(t, a.Mkdir("few"))
	s.limit(t, "/hopeless/few", admin.QuotaLimits{Files: new(uint64(1))})
	if errors.Join(a.Mkdir("few/a"), a.Mkdir("few/b")) == nil {
		t.Error("mkdir has passed the quota")
	}
	a.wantTrash("/hopeless", "deleted=d*4194304")

	a.put("deleted", strings.Repeat("e", 2*mib))
	must(t, a.Remove("deleted"))
	must(t, a.Mkdir("/shared/films"))
	a.put("/shared/films/a", strings.Repeat("a", 5*mib))
	a.put("/shared/films/b", strings.Repeat("b", 5*mib))
	if a.Rename("/shared/films", "films") == nil {
		t.Error("a move has passed the quota")
	}
	a.wantTrash("/hopeless", "deleted=d*4194304 deleted=e*2097152")
	must(t, a.Rename("/shared/films/a", "a"))
	a.wantTrash("/hopeless", "deleted=e*2097152")
}

func (s *appShare) testAFailedUploadAfterDays(t *testing.T, a app) {
	a.put("film", "old")
	if a.upload("film", asPut, strings.Repeat("n", 20*mib)) == nil {
		t.Error("put has passed the quota")
	}
	bin, err := trash.Open(a.user, "/spared")
	must(t, err)
	infos, err := bin.Files.ReadDir("/info")
	must(t, err)
	name := "/info/" + infos[0].Name()
	text, err := bin.Files.ReadFile(name)
	must(t, err)
	aged := strings.Replace(string(text), "X-Dfs-Expires", "DeletionDate="+time.Now().AddDate(0, 0, -3).Format("2006-01-02T15:04:05")+"\nX-Dfs-Expires", 1)
	must(t, bin.Files.WriteFile(name, []byte(aged), 0o600))
	if a.upload("film", asReput, strings.Repeat("n", 20*mib)) == nil {
		t.Error("reput has passed the quota")
	}
	a.wantTrash("/spared", "film=old")
}

// An account cannot link another owner's file into the trash.
func (s *appShare) testAReplacedNameStays(t *testing.T, a app) {
	for i := range 5 {
		name := fmt.Sprint("/atomic/", i)
		must(t, s.Homes.WriteFile(name, []byte("old"), 0o644))
		a.put("saved", "new")
		replacing, done := context.WithCancel(t.Context())
		var reader errgroup.Group
		reader.Go(func() (err error) {
			for err == nil && replacing.Err() == nil {
				_, err = s.Homes.Lstat(name)
			}
			return err
		})
		err := a.PosixRename("saved", name)
		done()
		must(t, errors.Join(err, reader.Wait()))
		a.wantContent(name, "new")
		if _, err := a.Lstat("saved"); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the source remains: %v", err)
		}
	}
	a.wantTrash("/atomic", "0=old 1=old 2=old 3=old 4=old")
}

// Its way to the trash would need a copy.
func (s *appShare) testAnUnreadableFile(t *testing.T, a app) {
	must(t, a.Mkdir("small"))
	s.limit(t, "/unreadable/small", admin.QuotaLimits{Bytes: new(uint64(mib))})
	must(t, s.Homes.WriteFile("/unreadable/small/f", []byte("root's"), 0o600))
	must(t, s.Homes.Link("/unreadable/small/f", "/unreadable/small/twin"))
	if err := a.Remove("small/f"); err != nil {
		t.Errorf("the trash has stopped a deletion: %v", err)
	}
}
