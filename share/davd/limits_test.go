package davd

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/bcrypt"

	"dfs/share"
)

func TestLocksAreBoundedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newLockTable()
		add := func(i int) error {
			return table.add(lock{root: fmt.Sprint("/", i), token: newToken(), expires: time.Now().Add(time.Hour)})
		}
		for i := range locksMax {
			if err := add(i); err != nil {
				t.Fatal(err)
			}
		}
		if err := add(locksMax); err != errTooManyLocks {
			t.Errorf("a lock beyond the limit: %v", err)
		}
		if err := table.begin([]change{{path: "/other"}}, "", nil); err != nil {
			t.Errorf("a change while the table is full: %v", err)
		}
		time.Sleep(time.Hour)
		if _, ok := table.find("/0"); ok {
			t.Error("an expired lock is found")
		}
		if err := add(0); err != nil || len(table.byRoot) != 1 {
			t.Errorf("after an hour: %v, with %d locks", err, len(table.byRoot))
		}
	})
}

func TestAWrongPasswordDelaysOnlyItsNetwork(t *testing.T) {
	file := filepath.Join(t.TempDir(), "users")
	hash, err := bcrypt.GenerateFromPassword([]byte("right"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, append([]byte("user:"), hash...), 0o600); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		p := newPasswords(file)
		check := func(network int, password string) error {
			return p.check(t.Context(), netip.MustParseAddr(fmt.Sprintf("2001:db8:%x::1", network)), "user", password)
		}
		start := time.Now()
		var wrong sync.WaitGroup
		wrong.Go(func() { _ = check(0, "stale") })
		synctest.Wait()
		for network := 1; network < 2000; network++ {
			if err := check(network, "right"); err != nil || time.Since(start) > 0 {
				t.Fatalf("network %d: %v after %v", network, err, time.Since(start))
			}
		}
		for network := range share.ChecksMax {
			wrong.Go(func() { _ = check(network+1, "guess") })
		}
		wrong.Wait()
		if took := time.Since(start); took != 2*share.WrongPasswordDelay || p.guesses.Keys() > 0 {
			t.Errorf("%d wrong passwords took %v, and left %d turns", share.ChecksMax+1, took, p.guesses.Keys())
		}
	})
}

func TestLocksAreBoundedForEachAccount(t *testing.T) {
	table := newLockTable()
	add := func(account string, i int) error {
		return table.add(lock{root: fmt.Sprint("/", account, i), account: account, expires: time.Now().Add(time.Hour)})
	}
	for i := range accountLocksMax {
		must(t, add("anna", i))
	}
	if err := add("anna", accountLocksMax); err != errAccountLocks {
		t.Errorf("a lock beyond the limit: %v", err)
	}
	must(t, add("ben", 0))
}
