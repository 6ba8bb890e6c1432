package salvage

import (
	"maps"
	"strings"
	"syscall"
	"testing"

	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/tier"
)

func TestNamesThatExFATRefuses(t *testing.T) {
	tier.Long(t)
	dest := smalldisk.ExFAT(t, "16M")
	f := newFixture(t)
	rome := f.mkdir(f.root, "2019: Rome")
	photo := f.pooled(rome, "2019: Rome/forum.jpg", content("forum", 9000))
	photo.Nlink++
	f.link(rome, "best?.jpg", photo)
	f.stored(rome, "2019: Rome/torn?", 9000)
	f.stored(rome, "2019: Rome/TORN_"+PartialSuffix, 10)
	f.stored(f.mkdir(f.root, "Notes"), "Notes/a", 10)
	f.stored(f.mkdir(f.root, "notes"), "notes/a", 10)
	for _, name := range []string{"why?.txt", "why_.txt", "README", "readme", "caf\xe9"} {
		f.stored(f.root, name, 10) // their sizes and times are equal, so only a name tells the copies apart
	}
	opt := f.save()
	opt.Dest = dest
	f.rot(opt.Store, f.blockOf("2019: Rome/torn?", 1))

	opt.Path = "/readme"
	run(t, opt)
	expect.Names(t, dest+"/files", "readme (2)")
	opt.Path = "/2019: Rome"
	partial := run(t, opt, "partial /2019: Rome/torn?").NotWhole[0].SavedAs
	if !strings.HasPrefix(partial, "torn_~") {
		t.Errorf("the partial file is saved as %q", partial)
	}
	opt.Path = "/"
	for _, earlier := range []uint64{4, 10} {
		r := run(t, opt, "partial /2019: Rome/torn?")
		checkFiles(t, dest+"/files", map[string]string{
			"2019_ Rome/forum.jpg":             f.want["2019: Rome/forum.jpg"],
			"2019_ Rome/best_.jpg":             f.want["2019: Rome/forum.jpg"],
			"2019_ Rome/" + partial:            withHoles(f.want["2019: Rome/torn?"], 1),
			"2019_ Rome/TORN_" + PartialSuffix: f.want["2019: Rome/TORN_"+PartialSuffix],
			"Notes/a":                          f.want["Notes/a"],
			"notes (2)/a":                      f.want["notes/a"],
			"why_.txt":                         f.want["why_.txt"],
			"why_ (2).txt":                     f.want["why?.txt"],
			"README":                           f.want["README"],
			"readme (2)":                       f.want["readme"],
			"caf_":                             f.want["caf\xe9"],
		})
		expect.Names(t, dest, "files", "salvage.json")
		renamed := map[string]string{}
		for _, change := range r.Renamed {
			renamed[change.Path] = change.SavedAs
		}
		want := map[string]string{"/2019: Rome": "2019_ Rome", "/2019: Rome/best?.jpg": "best_.jpg",
			"/2019: Rome/torn?": partial, "/notes": "notes (2)", "/why?.txt": "why_ (2).txt", "/readme": "readme (2)",
			"/caf\xe9": "caf_"}
		if !maps.Equal(renamed, want) || r.Whole != 10 || r.Earlier != earlier {
			t.Errorf("the report is %+v", r)
		}
	}
}

func TestTypesThatExFATRefuses(t *testing.T) {
	tier.Long(t)
	dest := smalldisk.ExFAT(t, "16M")
	f := newFixture(t)
	f.link(f.root, "pipe", f.newInode(syscall.S_IFIFO|0o600))
	f.link(f.root, "socket", f.newInode(syscall.S_IFSOCK|0o600))
	f.link(f.root, "device", f.newInode(syscall.S_IFCHR|0o600))
	f.stored(f.root, "later", 10)
	opt := f.save()
	opt.Dest = dest
	run(t, opt, "missing /device", "missing /pipe", "missing /socket")
	checkFiles(t, dest+"/files", f.want)
}
