package thin

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"dfs/posixclient"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// TestMemoryUnderWrites: a node stays under 1 GiB while 16 clients each keep 64 writes of 1 MiB in flight, and a
// further client is served meanwhile. Each client has a certificate of its own.
func TestMemoryUnderWrites(t *testing.T) {
	tier.Long(t)
	const clients, inFlight, rounds = 16, 64, 2
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})
	roles := []string{"--role mount", "--role client --uid 1000 --gid 1000"}
	further := logIn(t, c, "further", roles[0])
	must(t, further.Chmod("/", 0o777))
	var files []*posixclient.File
	for i := range clients {
		name := fmt.Sprint("writer", i)
		f, err := logIn(t, c, name, roles[i%2]).Open("/"+name, os.O_CREATE|os.O_WRONLY, 0o644)
		must(t, err)
		files = append(files, f)
	}
	data, began := bytes.Repeat([]byte("data"), 1<<18), time.Now()
	var written atomic.Int64
	var writers sync.WaitGroup
	for i := range clients * inFlight {
		writers.Go(func() {
			for range rounds {
				if _, err := files[i%clients].WriteAt(data, int64(i/clients)<<20); err != nil {
					t.Error(err)
				}
				written.Add(1)
			}
		})
	}
	served, slowest := 0, time.Duration(0)
	for ; written.Load() < clients*inFlight*rounds && !t.Failed(); served++ {
		asked := time.Now()
		if err := further.WriteFile("/further", data, 0o644); err != nil {
			t.Error(err)
		}
		if got, err := further.ReadFile("/further"); !bytes.Equal(got, data) {
			t.Errorf("the further client reads %d bytes that it has not written: %v", len(got), err)
		}
		slowest = max(slowest, time.Since(asked))
	}
	writers.Wait()
	peak := peakMiB(t, c.Nodes[0].Process().PID())
	t.Logf("%d MiB in %v; peak memory %d MiB; the further client wrote and read its file %d times, in at most %v",
		written.Load(), time.Since(began), peak, served, slowest)
	if peak >= 1024 || served < 4 {
		t.Error("want less than 1024 MiB, and at least 4 times")
	}
}

func logIn(t *testing.T, c *testcluster.Cluster, name, tokenFlags string) *posixclient.Client {
	t.Helper()
	dir := c.Login(t, name, strings.Fields(tokenFlags)...)
	client, err := posixclient.Dial(t.Context(), nil, posixclient.Options{Config: dir})
	must(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// peakMiB returns the largest resident size that a process has had.
func peakMiB(t *testing.T, pid int) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	must(t, err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib int
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		t.Fatal(err)
	}
	return kib >> 10
}
