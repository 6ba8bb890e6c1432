package setup

import (
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"dfs/admin"
	"dfs/internal/client/config"
	"dfs/tests/support/smalldisk"
)

const loneAddress = "127.0.0.1:1"

func loneConfig(t *testing.T, data string) *config.Config {
	c := &config.Config{Dir: t.TempDir(), Server: []config.Setting{{Key: "id", Value: "a"}, {Key: "listen", Value: loneAddress},
		{Key: "data", Value: data}, {Key: "disk", Value: "/srv/disk 1"}}}
	must(t, os.Mkdir(c.CredentialsDir(), 0o700))
	return c
}

// checkedStatus returns the status of a healthy node at an address, after CheckLoneStore.
func checkedStatus(c *config.Config, address string) *admin.Status {
	s := &admin.Status{Verdict: admin.Healthy, Nodes: []admin.Node{{Address: address}}}
	CheckLoneStore(s, c)
	return s
}

func TestDeadStoreDiskIsTheVerdictOfItsOwnBox(t *testing.T) {
	disk := smalldisk.NewEncrypted(t, "32M")
	c := loneConfig(t, disk.Dir)
	if s := checkedStatus(c, loneAddress); s.Verdict != admin.Healthy {
		t.Fatalf("a disk that works: %s", s.Summary())
	}
	disk.Kill()
	for range 3 { // the file system gives up after the first error
		s := checkedStatus(c, loneAddress)
		if s.Verdict != admin.Down || !strings.HasPrefix(s.Cause, "the disk of "+disk.Dir+" has failed: ") ||
			!strings.Contains(s.Next, "dfs node adopt --data "+disk.Dir+" --disk '/srv/disk 1'") {
			t.Errorf("a dead disk: %s", s.Summary())
		}
	}
	if s := checkedStatus(c, "127.0.0.1:2"); s.Verdict != admin.Healthy {
		t.Errorf("another cluster: %s", s.Summary())
	}
	must(t, c.RememberMembers([]string{loneAddress, "127.0.0.1:2", "127.0.0.1:3"}))
	if s := checkedStatus(c, loneAddress); s.Verdict != admin.Healthy {
		t.Errorf("one of three members: %s", s.Summary())
	}
	if fault := (&StoreDisk{Config: c}).Fault(); fault == nil || strings.Contains(fault.Next, "adopt") {
		t.Errorf("one of three members: %+v, want a fault without dfs node adopt", fault)
	}
}

func TestStoreDiskThatCannotBeTestedHasNotFailed(t *testing.T) {
	full, readOnly := smalldisk.New(t, "1m"), smalldisk.New(t, "1m")
	smalldisk.Fill(t, full)
	must(t, unix.Mount("", readOnly, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY, ""))
	for _, data := range []string{full, readOnly, t.TempDir() + "/absent"} {
		if fault := (&StoreDisk{Config: loneConfig(t, data)}).Fault(); fault != nil {
			t.Error(fault.Cause)
		}
	}
}

func TestHangingStoreDiskHoldsOneTest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, resumed, began := StoreDisk{Config: loneConfig(t, "/srv/dfs")}, make(chan struct{}), time.Now()
		var tests atomic.Int32
		hang := func(*config.Config) *admin.Warning {
			tests.Add(1)
			<-resumed
			return nil
		}
		for range 3 {
			if fault := disk.await(hang); fault == nil || fault.Cause != "the disk of /srv/dfs has failed: no reply for 20s" {
				t.Errorf("a disk that hangs: %+v", fault)
			}
		}
		if tests.Load() != 1 || time.Since(began) >= 2*storeDiskWait {
			t.Errorf("%d tests in %v, want one wait", tests.Load(), time.Since(began))
		}
		close(resumed)
		synctest.Wait()
		if fault := disk.await(hang); fault != nil {
			t.Errorf("after the hang: %s", fault.Cause)
		}
	})
}
