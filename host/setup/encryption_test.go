package setup

import (
	stderrors "errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/blockstore/raftstore"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	dfsnode "dfs/node"
	"dfs/tests/support/smalldisk"
)

func TestEncryptNewStore(t *testing.T) {
	disk, _ := smalldisk.Encryptable(t, "32M")
	_, recipient, err := vault.NewRecoveryKey()
	settings := &roster.Encryption{Recovery: recipient}
	newFounder := func() vault.Dir {
		data, dirErr := os.MkdirTemp(disk, "")
		if err := stderrors.Join(err, dirErr, claimData(data, "a", true)); err != nil {
			t.Fatal(err)
		}
		return vault.At(data)
	}
	t.Run("cut at each step", func(t *testing.T) {
		for steps, wasCut := 0, true; wasCut; steps++ {
			store := newFounder()
			wasCut = EncryptNewStore(cutAfter(store, steps), settings) != nil
			if err := EncryptNewStore(store, settings); err != nil {
				t.Fatalf("after %d steps: %v", steps, err)
			}
			_, _, asOlderRelease := raftstore.Identity(store.Path)
			if !isFounder(store.Inner()) || isFounder(store.Path) || !errors.Is(asOlderRelease, errors.KindTooNew) {
				t.Fatalf("after %d steps, the mark is misplaced, or the identity gives %v", steps, asOlderRelease)
			}
		}
	})
	t.Run("a converted founder does not found again", func(t *testing.T) {
		store := newFounder()
		err := EncryptNewStore(store, &roster.Encryption{Recovery: recipient, Plain: []string{"1"}})
		if err != nil || isFounder(store.Inner()) {
			t.Errorf("it is a founder, or %v", err)
		}
	})
	t.Run("a store that was moved away", func(t *testing.T) {
		store := newFounder()
		must(t, EncryptNewStore(store, settings))
		must(t, os.Rename(store.Inner(), filepath.Join(disk, "lost+found", "#12")))
		for _, err := range []error{EncryptNewStore(store, settings), checkUnused(store.Path, true)} {
			if err == nil || !strings.Contains(err.Error(), "keep wraps") {
				t.Errorf("got %v", err)
			}
		}
	})
	t.Run("a plain store with data", func(t *testing.T) { testPlainStore(t, newFounder(), *settings) })
	t.Run("no support", func(t *testing.T) {
		err := EncryptNewStore(vault.At(smalldisk.New(t, "1m")), settings)
		if !errors.Is(err, errors.KindNotSupported) {
			t.Errorf("got %v", err)
		}
	})
}

func cutAfter(store vault.Dir, steps int) vault.Dir {
	store.BeforeChange = func() error {
		steps--
		if steps < 0 {
			return stderrors.New("the power is cut")
		}
		return nil
	}
	return store
}

func testPlainStore(t *testing.T, store vault.Dir, settings roster.Encryption) {
	_, incarnation, err := raftstore.Identity(store.Path)
	if err := stderrors.Join(err, os.Mkdir(filepath.Join(store.Path, "blocks"), 0o700)); err != nil {
		t.Fatal(err)
	}
	if err := EncryptNewStore(store, &settings); err == nil || !strings.Contains(err.Error(), vault.AdmitFlag) {
		t.Errorf("an unknown plain store gives %v", err)
	}
	settings.Plain = []string{incarnation}
	if err := EncryptNewStore(store, &settings); err != nil || isVault(store.Path) {
		t.Errorf("a known plain store was encrypted, or gives %v", err)
	}
}

// A start looks for the cluster twice: in the outer directory, which may have a stale mark, and then in the store.
func TestOnlyTheStoreMakesAFounder(t *testing.T) {
	node := mustInit(t, newOptions(t))
	must(t, node.Config.RememberMembers([]string{node.Address, "127.0.0.2:7470"}))
	opt := dfsnode.Options{ID: "a", Listen: node.Address, Data: node.Data}
	must(t, Configure(&opt, node.Config))
	opt.Data = t.TempDir()
	if err := FindCluster(&opt, node.Config); err != nil || opt.Bootstrap != nil || len(opt.Join) != 1 {
		t.Errorf("the node founds %v and joins %v: %v", opt.Bootstrap, opt.Join, err)
	}
}

func TestRunningMemberIsAdmitted(t *testing.T) {
	opt := newOptions(t)
	node := mustInit(t, opt)
	r, err := roster.Load(node.Config.CredentialsDir())
	must(t, err)
	r.Encryption = &roster.Encryption{}
	must(t, r.Save(node.Config.CredentialsDir()))
	must(t, os.Mkdir(filepath.Join(node.Data, "blocks"), 0o700))
	port, err := net.Listen("tcp", opt.Listen)
	must(t, err)
	defer func() { must(t, port.Close()) }()
	opt.Replace, opt.AllowUnencrypted = true, true
	if _, err := Rejoin(t.Context(), opt); err != nil || !isAdmitted(node.Data) {
		t.Errorf("the store is not admitted: %v", err)
	}
}

func TestNewStoreIsOfferedAnotherDisk(t *testing.T) {
	disk, _ := smalldisk.Ext4(t, "16M", "^encrypt")
	opt := newOptions(t)
	opt.Data = filepath.Join(disk, "node")
	opt.ShowRecoveryKey = func(string) error { return nil }
	_, _, err := Init(t.Context(), opt)
	if err == nil || !strings.Contains(err.Error(), "add --data ") || !strings.Contains(err.Error(), "tune2fs") {
		t.Errorf("got %v", err)
	}
}
