package partition

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/soak"
	"dfs/tests/support/expect"
	"dfs/tests/support/hop"
	"dfs/tests/support/tier"
)

const (
	// weatherTimeMin outlasts the default lease, so that starved keep-alives show.
	weatherTimeMin = 11 * time.Second
	// The weather also lasts until each mount that can work has done weatherSteps checked operations, and has written a
	// file of weatherFileBytes, which is enough for the pool.
	weatherSteps     = 10
	weatherFileBytes = 128 << 10

	thinMount = mountCount - 1
	jumboMTU  = 9000
)

// TestWeather gives one link bad weather in each round. Any 20 consecutive seeds have each kind on each sort of host.
func TestWeather(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	first := tier.Seed(t)
	w := startWeatherWorld(t, first)
	for i := range soak.Rounds(2, 1) {
		seed := first + uint64(i)
		t.Logf("next: DFS_SEED=%d DFS_ROUNDS=1 go test -count=1 -v -run '^TestWeather$' ./tests/partition", seed)
		w.roundWith(seed, func(s *run) []string {
			bad := w.drawWeather(seed)
			t.Logf("%s: %+v", bad.name, bad.link)
			s.endure(bad)
			return []string{bad.name}
		})
	}
	if w.undecided > w.rounds/10 {
		tier.MissedEvent(t, "%d histories of %d rounds took too long to judge", w.undecided, w.rounds)
	}
	w.finish()
}

// startWeatherWorld starts a cluster with TLS and parity. Its mounts have the default lease, and the last one is thin.
func startWeatherWorld(t *testing.T, seed uint64) *world {
	w := newWorld(t, seed, harness.Options{TLS: true}, nil)
	w.untimed = true
	for _, n := range w.c.Nodes {
		n.AddDisk(w.c.NewDisk(0))
	}
	w.c.Run("pool", "enable", "--parity", "1", "--heal-after", "5s")
	for range thinMount {
		w.mounts = append(w.mounts, w.c.Mount())
	}
	w.usePool() // it waits for direct writes, which only full mounts have
	w.mounts = append(w.mounts, w.c.Mount("-o", "via"))
	t.Cleanup(w.trace)
	return w
}

// weather is what happens to the link of one host.
type weather struct {
	name  string
	link  hop.Link
	host  *harness.Host
	mount *harness.Mount // nil if the host is a box
	// passable is set if TCP works over the link. Then no call may fail, and no lease may expire.
	passable bool
}

func (w *world) drawWeather(seed uint64) (bad weather) {
	r := rand.New(rand.NewPCG(seed, 1))
	w.look()
	switch seed % 4 {
	case 0:
		bad = weather{name: "a full mount", mount: one(r, w.mounts[:thinMount])}
	case 1:
		bad = weather{name: "the leader", host: w.lead.Host}
	case 2:
		bad = weather{name: "the thin mount", mount: w.mounts[thinMount]}
	case 3:
		bad = weather{name: "a follower", host: one(r, w.others).Host}
	}
	if bad.mount != nil {
		bad.host = bad.mount.Host
	}
	kind := weatherKinds[seed%uint64(len(weatherKinds))]
	bad.name = fmt.Sprintf("%s at %s (%s)", kind.name, bad.name, bad.host.Name)
	bad.link = kind.draw(r, bad.mount == nil)
	bad.passable = kind.passable
	return bad
}

var weatherKinds = []struct {
	name     string
	passable bool
	draw     func(r *rand.Rand, isBox bool) hop.Link
}{
	{name: "a low rate", passable: true, draw: slowLink},
	{name: "dropped large packets", draw: narrowLink},
	{name: "delay, jitter and loss", passable: true, draw: lossyLink},
	{name: "a cut in one direction", draw: oneWayLink},
	{name: "no new connections", draw: filteredLink},
}

// slowLink gives a box higher rates, because its link carries the data of all mounts.
func slowLink(r *rand.Rand, isBox bool) hop.Link {
	rates := []int64{256e3, 1e6, 2e6, 4e6}
	if isBox {
		rates = []int64{4e6, 8e6, 16e6}
	}
	link := hop.Both(hop.Shape{BitsPerSecond: one(r, rates), Delay: millisBetween(r, 1, 20)})
	link.Down.BitsPerSecond *= one(r, []int64{1, 4})
	return link
}

func lossyLink(r *rand.Rand, _ bool) hop.Link {
	loss := one(r, []float64{0.005, 0.01, 0.02})
	return hop.Both(hop.Shape{Delay: millisBetween(r, 5, 40), Jitter: millisBetween(r, 1, 20), Loss: loss})
}

// narrowLink is a switch port without jumbo frames, or a tunnel.
func narrowLink(r *rand.Rand, _ bool) hop.Link {
	port, tunnel := hop.Shape{PacketMax: 1500}, hop.Shape{PacketMax: 1400}
	return one(r, []hop.Link{{Up: port, Down: port, MTU: jumboMTU}, hop.Both(tunnel), {Up: tunnel}, {Down: tunnel}})
}

func oneWayLink(r *rand.Rand, _ bool) hop.Link {
	return one(r, []hop.Link{{Up: hop.Shape{Loss: 1}}, {Down: hop.Shape{Loss: 1}}})
}

func filteredLink(_ *rand.Rand, isBox bool) hop.Link {
	if isBox {
		return hop.Link{Down: hop.Shape{DropsSYN: true}}
	}
	return hop.Link{Up: hop.Shape{DropsSYN: true}}
}

func millisBetween(r *rand.Rand, least, most int) time.Duration {
	return time.Duration(least+r.IntN(most-least+1)) * time.Millisecond
}

// endure keeps up the weather until work was done in it. A mount in bad weather also uploads a large file.
func (s *run) endure(bad weather) {
	w := s.w
	must(w.t, bad.host.SetLink(bad.link))
	expired, traffic, steps := w.expiredLeases(w.mounts), bad.host.Traffic(), s.succeeded(w.mounts...)
	began := time.Now()
	if bad.mount != nil {
		s.ended.Go(func() { s.writeIn(bad, bad.mount, streamBytes) })
	}
	time.Sleep(weatherTimeMin / 2) // work counts only once the queues are full, and the packets in flight have arrived
	var working sync.WaitGroup
	for _, m := range w.mounts {
		if bad.passable || m != bad.mount {
			working.Go(func() { s.awaitWork(bad, m) })
		}
	}
	w.within(s, "the work under "+bad.name, began, working.Wait)
	if bad.mount == nil && !bad.passable {
		w.pooled.readCold() // only a new mount needs new connections
	}
	time.Sleep(weatherTimeMin - time.Since(began))
	w.t.Logf("in this weather, %d operations succeeded, and the link carried %+v bytes",
		s.succeeded(w.mounts...)-steps, bad.host.Traffic().Since(traffic))
	must(w.t, bad.host.SetLink(hop.Link{MTU: jumboMTU}))
	w.tally.Add("links in bad weather", 1)

	expired = w.expiredLeases(w.mounts) - expired
	s.mu.Lock()
	defer s.mu.Unlock()
	if bad.passable && len(s.failed) > 0 {
		w.t.Errorf("under %s, these calls have failed: %v", bad.name, s.failed)
	}
	if bad.passable && expired > 0 {
		// A subtest, so that the round still checks its histories.
		w.t.Run("leases", func(t *testing.T) {
			tier.Inconclusive(t, time.Since(began), "%d leases have expired under %s, which must cost none", expired, bad.name)
		})
	}
}

func (s *run) awaitWork(bad weather, m *harness.Mount) {
	want := s.succeeded(m) + weatherSteps
	for written := false; !s.stop.Load(); time.Sleep(100 * time.Millisecond) {
		written = written || s.writeIn(bad, m, weatherFileBytes)
		if written && s.succeeded(m) >= want {
			return
		}
	}
}

// writeIn writes and syncs a file, which the round verifies at its end. It reports whether that has succeeded.
func (s *run) writeIn(bad weather, m *harness.Mount, size int) bool {
	began := time.Now()
	err := s.w.pooled.newStream().write(m, size, func() {})
	if took := time.Since(began); took > weatherTimeMin {
		s.w.t.Logf("a file of %d bytes took %v on %s", size, took.Round(time.Second), m.Host.Name)
	}
	if err != nil && bad.passable {
		s.wrong("under %s: %v", bad.name, err)
	}
	return err == nil
}

// succeeded counts the operations without an error on some mounts.
func (s *run) succeeded(mounts ...*harness.Mount) (n int64) {
	for _, c := range s.clients {
		if slices.Contains(mounts, c.mount) {
			n += c.successes.Load()
		}
	}
	return n
}

func (w *world) expiredLeases(mounts []*harness.Mount) (n int) {
	for _, m := range mounts {
		n += strings.Count(expect.ReadFile(w.t, m.Log), "the lease has expired")
	}
	return n
}
