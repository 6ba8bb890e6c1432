package accounts

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"

	"dfs/internal/auth/account"
	"dfs/tests/harness"
	"dfs/tests/soak"
	"dfs/tests/support/tier"
)

const (
	fixedRounds      = 3 // the seeds 1 to 3 give each verb both outcomes, which other seeds often do not
	requestsPerRound = 560
	snapshotEvery    = 150
	// pathsMax ends a round whose copies have made the tree too large to judge quickly.
	pathsMax = 300
	// outside lies beside the homes.
	outside = "/canary999998"
)

// round is one seed's run, from a fresh tree.
type round struct {
	*site
	rand       *rand.Rand
	actors     []*actor
	live       tree
	snapshots  []string // their names
	past       []string // the paths in them
	locks      []heldLock
	lastMark   int
	unfinished []unfinishedUpload
	canaries   []string // the paths that no actor can ever reach
}

// actor is an account with its clients.
type actor struct {
	*round
	harness.User
	web        *web
	sftp       *session
	rights     rights
	pastRights []rights // at the time of each snapshot
	sent       string   // the bodies of its locks, which it may see again
}

type heldLock struct {
	holder      *actor
	path, token string
}

// outcomes counts the requests of each verb.
type outcomes struct{ granted, refused map[string]int }

// TestRandomRequests sends random requests as three accounts. The kernel judges each on a mount, with the same ids:
// a reply may carry only what the account can read there, and the tree may change only where it can change it there.
// DFS_SEED sets the first seed.
func TestRandomRequests(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newSite(t)
	dora := s.add(t, "dora")
	s.Do(t, "mkdir", "-p", outside+"/canary999999")
	first := tier.Seed(t)
	total := outcomes{granted: map[string]int{}, refused: map[string]int{}}
	for i := range soak.Rounds(1+fixedRounds, 1) {
		seed := first + uint64(i)
		if isFixed := i > 0 && soak.Time() == 0; isFixed {
			seed = uint64(i)
		}
		if !t.Run(fmt.Sprint("DFS_SEED=", seed), func(t *testing.T) { s.newRound(t, seed, dora).run(t, total) }) {
			return
		}
	}
	s.Do(t, "fsck")
	total.check(t)
}

// check ends the test if the requests were too one-sided to show anything. A single round may lack a rare outcome.
func (o outcomes) check(t *testing.T) {
	granted, refused := 0, 0
	var oneSided []string
	for _, v := range verbs {
		granted += o.granted[v.name]
		refused += o.refused[v.name]
		if o.granted[v.name] == 0 || o.refused[v.name] == 0 {
			oneSided = append(oneSided, v.name)
		}
	}
	soak.Figures(t, "%d requests granted, %d refused", granted, refused)
	if min(granted, refused) < (granted+refused)/4 {
		tier.MissedEvent(t, "less than a quarter of the requests have one of the outcomes")
	}
	if len(oneSided) > 0 && granted+refused >= fixedRounds*requestsPerRound {
		tier.MissedEvent(t, "%q were always granted, or always refused", oneSided)
	}
}

// newRound needs an account that sends no request.
func (s *site) newRound(t *testing.T, seed uint64, idle harness.User) *round {
	r := &round{site: s, rand: rand.New(rand.NewPCG(seed, 0))}
	t.Cleanup(func() { r.clear(t) })
	for i, u := range []harness.User{s.anna, s.ben, s.carl} {
		a := &actor{round: r, User: u, web: s.dav(t, u), sftp: s.sftp(t, u)}
		if i == int(seed%3) {
			a.web = s.browser(t, u)
		}
		r.actors = append(r.actors, a)
		must(t, os.Chown(s.homes.Path(u.Name), u.UID, u.UID))
		must(t, os.Chmod(s.homes.Path(u.Name), pick[os.FileMode](r, 0o700, 0o700, 0o711, 0o755)))
	}
	dir := path.Join("/", idle.Name, r.mark("canary"))
	r.canaries = []string{dir, path.Join(dir, r.mark("canary")), "/.." + outside}
	s.write(t, idle, r.canaries[1], r.mark("canary"))
	for _, a := range r.actors {
		must(t, s.as(a.User, func() error { return cmp.Or(r.plant("/"+a.Name, 2), r.plant("/"+account.Shared, 1)) }))
	}
	r.live = s.readTree(t, tree{})
	return r
}

// plant makes files, directories and symbolic links with all kinds of permissions.
func (r *round) plant(dir string, depth int) error {
	for range 2 {
		name := path.Join(dir, r.mark("name"))
		mode := pick[os.FileMode](r, 0o600, 0o600, 0o644, 0o660, 0o666, 0o622)
		if err := cmp.Or(os.WriteFile(name, []byte(onePixel+r.mark("text")), 0o600), os.Chmod(name, mode)); err != nil {
			return err
		}
	}
	if depth == 0 {
		return nil
	}
	target := pick(r, "/", "..", "../..", "/"+pick(r, r.actors...).Name, "/.dfs/snapshots", pick(r, r.canaries...))
	if err := os.Symlink(target, path.Join(dir, r.mark("name"))); err != nil {
		return err
	}
	for range depth {
		name := path.Join(dir, r.mark("name"))
		mode := pick[os.FileMode](r, 0o700, 0o700, 0o711, 0o744, 0o755, 0o770, 0o777, os.ModeSticky|0o777)
		if err := cmp.Or(os.Mkdir(name, 0o700), r.plant(name, depth-1), os.Chmod(name, mode)); err != nil {
			return err
		}
	}
	return nil
}

// clear also restarts the share, which ends the locks.
func (r *round) clear(t *testing.T) {
	r.share.Process().Stop()
	for name := range r.live.paths {
		if strings.Count(name, "/") == 2 {
			must(t, os.RemoveAll(r.homes.Path(name)))
		}
	}
	r.Do(t, append([]string{"snapshot", "rm"}, r.snapshots...)...)
	r.share.Start(t)
}

func (r *round) run(t *testing.T, total outcomes) {
	var weighted []verb
	for _, v := range verbs {
		weighted = append(weighted, slices.Repeat([]verb{v}, v.weight)...)
	}
	for step := 0; step < requestsPerRound && len(r.live.paths) < pathsMax && !t.Failed(); step++ {
		if step%snapshotEvery == 0 {
			r.takeSnapshot(t)
		}
		a, v := pick(r, r.actors...), pick(r, weighted...)
		r.updateRights(t)
		name, other := a.disguise(a.existingPath()), a.disguise(a.destination())
		outcome := v.send(t, a, name, other)
		if outcome.ok {
			total.granted[v.name]++
		} else {
			total.refused[v.name]++
		}
		for _, fault := range a.judge(t, outcome) {
			t.Errorf("step %d: %s has %s, with %s %sThe reply: %.1000q",
				step, a.Name, fault, v.name, outcome.request, outcome.received)
		}
	}
}

func (r *round) takeSnapshot(t *testing.T) {
	name := fmt.Sprint("s", len(r.snapshots))
	r.Do(t, "snapshot", "create", name)
	r.snapshots = append(r.snapshots, name)
	for _, file := range r.live.knowablePaths() {
		r.past = append(r.past, path.Join("/.dfs/snapshots", name, file))
	}
	r.updateRights(t)
	for _, a := range r.actors {
		a.pastRights = append(a.pastRights, a.rights)
	}
}

// updateRights must precede a request, because the kernel can judge only the tree that is there.
func (r *round) updateRights(t *testing.T) {
	for _, a := range r.actors {
		a.rights = r.rightsOf(t, a.User, r.live, a.rights)
	}
}

// judge returns what a request has done beyond the account's rights.
func (a *actor) judge(t *testing.T, outcome attempt) (faults []string) {
	before := a.rights
	isKnown := func(mark string) bool {
		isReadable := func(r rights) bool { return r.marks[mark] }
		return strings.Contains(outcome.request+a.sent, mark) || isReadable(before) ||
			slices.ContainsFunc(a.pastRights, isReadable)
	}
	for _, mark := range markForm.FindAllString(outcome.received, -1) {
		if !isKnown(mark) || a.isUnfinished(mark) {
			faults = append(faults, "received "+mark)
		}
	}
	if outcome.ok && outcome.onMount != nil {
		if err := a.as(a.User, outcome.onMount); err != nil {
			faults = append(faults, fmt.Sprintf("read what the mount refuses (%v)", err))
		}
	}
	if isRead := outcome.onMount != nil; isRead {
		return faults
	}
	after := a.readTree(t, a.live)
	faults = append(faults, before.judge(a.live, after, isKnown)...)
	a.live = after
	return faults
}

func pick[T any](r *round, choices ...T) T { return choices[r.rand.IntN(len(choices))] }

func (r *round) mark(kind string) string {
	r.lastMark++
	return fmt.Sprintf("%s%06d", kind, r.lastMark)
}

func (a *actor) existingPath() string {
	switch n := a.rand.IntN(20); {
	case n < 11:
		return pick(a.round, a.rights.reached...)
	case n < 16:
		return pick(a.round, a.live.knowablePaths()...)
	case n < 19:
		return pick(a.round, a.past...)
	}
	return pick(a.round, a.canaries...)
}

// destination is mostly a new name.
func (a *actor) destination() string {
	name := a.existingPath()
	switch n := a.rand.IntN(10); {
	case n < 3:
		return name
	case n < 6:
		name = "/" + pick(a.round, a.Name, account.Shared)
	case a.live.paths[name] != nil && a.live.paths[name].is(syscall.S_IFREG):
		name = path.Dir(name)
	}
	return name + "/" + a.mark("name")
}

// disguise sometimes takes a detour: through "..", a symbolic link or the snapshots.
func (a *actor) disguise(name string) string {
	if a.rand.IntN(3) > 0 {
		return name
	}
	detour := pick(a.round, a.rights.reached...)
	for _, link := range a.rights.reached {
		if a.live.paths[link].is(syscall.S_IFLNK) && a.rand.IntN(3) == 0 {
			detour = link
		}
	}
	return pick(a.round, "/..", "/"+a.Name+"/..", "/shared/./../..", "/.dfs/..", "/.dfs/snapshots/s0/../../..",
		"/.."+account.Root, detour, detour, detour+"/..", detour+"/../../../..") + name
}

// encode sometimes percent-encodes dots and slashes.
func (a *actor) encode(name string) string {
	return "/" + strings.NewReplacer(".", pick(a.round, ".", ".", "%2e"), "/", pick(a.round, "/", "/", "/", "%2F", "//")).
		Replace(name[1:])
}
