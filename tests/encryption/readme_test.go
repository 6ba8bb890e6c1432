package encryption

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// The README's cluster, by the commands that dfs setup stands for.
const (
	oneBox = `
    box1# dfs init --data /srv/dfs
    box1# for d in /srv/disk[123]; do mkdir $d/pool && dfs disk add $d/pool; done
    box1# dfs pool enable --parity 1 --across disks
    box1# mkdir -p /mnt/dfs && dfs mount /mnt/dfs`
	threeBoxesAndDesktop = `
    box1# dfs token create --role node --uses 2
    box2# dfs join --data /srv/dfs --disk /srv/disk1 TOKEN
    box3# dfs join --data /srv/dfs --disk /srv/disk1 TOKEN
    box1# dfs pool set --across boxes
    box1# dfs token create --role mount
    desk# dfs login TOKEN
    desk# mkdir -p /mnt/dfs && dfs mount /mnt/dfs`
)

// owner types commands as the guides write them.
type owner struct {
	*site
	boxes map[string]*box
	token string // the last one that was printed
}

var (
	promptForm = regexp.MustCompile(`(?m)^    (\w+)# ((?:.*\\\n)*.*)`)
	tokenForm  = regexp.MustCompile(`dfs1\w+`)
)

// follow enters the commands below a heading.
func (o *owner) follow(page, heading string) {
	o.t.Helper()
	_, section, _ := strings.Cut(string(readFile(o.t, "../../"+page)), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	if !promptForm.MatchString(section) {
		o.t.Fatalf("%s has no commands below %q", page, heading)
	}
	o.enter(section)
}

// enter runs the commands of a text, each on the box of its prompt. It returns their output.
func (o *owner) enter(text string) (output string) {
	o.t.Helper()
	for _, command := range promptForm.FindAllStringSubmatch(text, -1) {
		adapt := strings.NewReplacer("apt install ./dfs_*.deb && ", "", "/srv/dfs", store, "/srv", "/mnt", "~", o.files,
			"TOKEN", o.token, "dfs init", "dfs init --encrypt", "dfs node adopt", typed(o.key)+"dfs node adopt")
		printed := o.boxes[command[1]].run(adapt.Replace(command[2]), "")
		if strings.Contains(command[2], "dfs init") { // systemd waits for the node, but its stand-in does not
			o.a.Await(o.t, "cat /var/log/node.log", "node is up")
		}
		if token := tokenForm.FindString(printed); token != "" {
			o.token = token
		}
		output += printed + "\n"
	}
	return output
}

// TestFromOneBoxToThree builds the README's cluster with encryption, and with files on the first box's unequal disks.
func TestFromOneBoxToThree(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	machine.Need(t, machine.Program("rsync"))
	s := &site{t: t, network: harness.NewNetwork(t, 1), sizes: roomy, files: t.TempDir()}
	s.a, s.b, s.c = s.newBox("box1"), s.newBox("box2"), s.newBox("box3")
	s.nodes = []*box{s.a}
	desk := newBox(t, s.network, "desk")
	o := &owner{site: s, boxes: map[string]*box{"box1": s.a, "box2": s.b, "box3": s.c, "desk": desk}}

	s.step("one box", o.startAndMoveIn)
	s.step("a disk dies", o.replaceDeadDisk)
	s.step("the system disk dies", func() {
		s.a.run("dfs umount /mnt/dfs", "")
		s.a.reinstall()
		s.a.fails("dfs init"+withStore, "dfs node adopt")
		o.follow("docs/guides/recovery.md", "Reinstall a lone box")
		o.awaitHealthy()
		o.verify(s.a)
	})
	s.step("three boxes", func() {
		o.enter(threeBoxesAndDesktop)
		o.addFilm(desk, "during-the-switch")
		o.awaitHealthy()
		s.a.run("dfs fsck && dfs compare", "")
	})
	s.step("the first box is lost", func() {
		s.a.CutPower(t)
		o.addFilm(desk, "without-box1")
		desk.run("dfs umount /mnt/dfs", "")
		o.verify(desk)
	})
}

func (o *owner) startAndMoveIn() {
	o.a.plugNew("/mnt/disk2", "512M")
	o.a.plugNew("/mnt/disk3", "256M")
	o.a.run(`for d in /mnt/disk?; do mkdir $d/media && echo $d >$d/media/note &&
		for film in 1 2 3 4; do head -c 5M /dev/urandom >$d/media/$film; done; done`, "")
	o.key = keyIn(o.t, o.enter(oneBox))
	o.follow("docs/guides/moving.md", "Move")
	o.a.run("dfs umount /mnt/move && find /mnt/disk?/media -type f | wc -l", `(?m)^0$`)
	o.a.run("wc -l "+o.sums(), "^15 ")
	o.awaitHealthy()
	o.a.run("dfs encryption status", "(?s)(encrypted, unlocked.*){4}")
}

func (o *owner) replaceDeadDisk() {
	o.a.Break(o.t, "/mnt/disk2")
	o.addFilm(o.a, "beside-a-dead-disk")
	o.verify(o.a)
	o.a.Await(o.t, "dfs disk ls", `disk2/pool .*failed`)
	o.a.plugNew("/mnt/disk4", "512M")
	o.a.run("dfs disk add /mnt/disk4 && dfs disk forget box1:/mnt/disk2/pool", "")
	o.a.Unplug(o.t, "/mnt/disk2")
	o.awaitHealthy()
}

// sums is the list of checksums that "Move" in the guide to disks begins.
func (o *owner) sums() string { return o.files + "/before.sha256" }

func (o *owner) addFilm(through *box, name string) {
	o.t.Helper()
	through.run(fmt.Sprintf("head -c 5M /dev/urandom >%s && sha256sum %[1]s >>%s && cp %[1]s /mnt/dfs && sync /mnt/dfs/%[1]s",
		name, o.sums()), "")
}

// verify reads all files through a new mount.
func (o *owner) verify(through *box) {
	o.t.Helper()
	through.run("mkdir -p /mnt/new && dfs mount /mnt/new && (cd /mnt/new && sha256sum --check --quiet "+o.sums()+
		") && dfs umount /mnt/new", "")
}

func (o *owner) awaitHealthy() {
	o.t.Helper()
	o.awaitIdle()
	o.a.run("dfs status --wait-healthy --wait 100s", "")
}
