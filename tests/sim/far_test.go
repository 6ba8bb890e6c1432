package sim

import (
	"fmt"
	"testing"
	"time"

	"dfs/fs"
	"dfs/tests/support/expect"
)

const farRoundTrip = 20 * time.Millisecond

// isFar reports whether the mount with this index is behind farRoundTrip. Four seeds have each pair of near and far.
// The next four have them in another order, because other choices follow the seed's low bits too.
func isFar(seed uint64, index int) bool {
	pairs := [4][2]bool{{false, false}, {false, true}, {true, false}, {true, true}}
	return pairs[(seed+seed/4)%4][index%2]
}

// roundTrip is what the kernel would report for the mount's sockets, without the delay of the local network.
func (m *mount) roundTrip() time.Duration { return 2 * m.host.distance }

// TestFarMountsActOnTheirDistance shows that the seeds run the code for far links. Of two far mounts, the one that
// takes its link for a near one needs more round trips for the same work.
func TestFarMountsActOnTheirDistance(t *testing.T) {
	script(t, func(w *world, near *mount) {
		far, misled := w.newMount("m1"), w.newMount("m2")
		misled.host.distance = far.host.distance
		w.startMount(far)
		w.startMount(misled)
		misled.cluster.Link().SetRoundTrip(0)

		farTook, misledTook := timeColdWork(near, far), timeColdWork(near, misled)
		t.Logf("the far mount takes %v, and the misled one %v", farTook, misledTook)
		if farTook < coldFolders*farRoundTrip {
			t.Error("the far mount's link is too quick")
		}
		if farTook > misledTook-coldFolders/2*farRoundTrip {
			t.Error("the far mount saves too few round trips")
		}
	})
}

const coldFolders = 10

// timeColdWork returns the time in which user reads and adds a file in each of some folders that creator has made.
func timeColdWork(creator, user *mount) time.Duration {
	t, data := user.w.t, make([]byte, smallBytes)
	c, _ := creator.client()
	for i := range coldFolders {
		dir := expect.Value(c.directory(fs.RootIno, fmt.Sprint(user.name, i)))
		expect.NoError(t, c.writeFile(dir, "old", osync, data))
	}
	c, _ = user.client()
	began := time.Now()
	for i := range coldFolders {
		dir := expect.Value(c.lookup(fs.RootIno, fmt.Sprint(user.name, i)))
		expect.Value(c.readFile(dir, "old"))
		expect.NoError(t, c.writeFile(dir, "new", osync, data))
	}
	return time.Since(began)
}
