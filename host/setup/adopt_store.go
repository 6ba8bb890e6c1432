package setup

import (
	stderrors "errors"
	"path/filepath"
	"strings"

	"dfs/blockstore"
	"dfs/blockstore/cutplan"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/vocab/membership"
	"dfs/node"
)

// AdoptAdvice names the command for a lone store without a configuration.
func AdoptAdvice(data string) string {
	return "If this machine was reinstalled, and was its cluster's only member, take its data back with: " +
		"dfs node adopt --data " + escape.ShellWord(data)
}

// openStore returns the directory that has the files of the store in data.
func openStore(data string, unlock func(vault.Dir) error) (string, error) {
	dir, name := vault.At(data), escape.ShellWord(data)
	state, err := dir.State()
	switch {
	case errors.Is(err, errors.KindAccess):
		return "", errors.New(errors.KindAccess, "%w; run the command with sudo", err)
	case err != nil:
		return "", err
	case exists(filepath.Join(data, diskLabelFile)):
		return "", errors.New(errors.KindInvalid, "%s is a pool disk, and nothing was changed: give it with --disk, "+
			"and the store with --data", name)
	case node.IsStorageDir(data):
		return "", errors.New(errors.KindInvalid, "%s belongs to a storage node, and nothing was changed: run "+
			"dfs token create --role storage on a member, and here: dfs join --id OLD_ID --data %[1]s", name)
	case state == vault.Locked:
		if err := unlock(dir); err != nil {
			return "", err
		}
	}
	return dir.Data()
}

// loneStore is what the store of a cluster's only voter knows of its lost configuration.
type loneStore struct {
	membership.Stored
	state  *blockstore.State
	roster *roster.Roster // empty for a plain cluster
}

// inspectLoneStore takes the data directory, and the result of openStore.
func inspectLoneStore(data, store string) (*loneStore, error) {
	state, stored, err := node.Inspect(store)
	name := escape.ShellWord(data)
	switch damage, isDamaged := stderrors.AsType[cutplan.Damage](err); {
	case isDamaged:
		return nil, errors.New(errors.KindCorrupt, "%w\nkeep %s, which may be the last copy; if its cluster has no other "+
			"member, run dfs node recover --cut-log --data %[2]s, and repeat this command", damage, name)
	case errors.Is(err, errors.KindBusy):
		return nil, errors.New(errors.KindBusy, "a node is running on %s, and nothing was changed: stop it first", name)
	case err != nil:
		return nil, err
	case len(stored.OtherVoters) > 0:
		return nil, errNotAlone(name, stored)
	}
	return newLoneStore(state, stored, data)
}

// newLoneStore takes the data directory or the pool disk in which the state lies.
func newLoneStore(state *blockstore.State, stored membership.Stored, data string) (*loneStore, error) {
	rows := map[string][]byte{}
	for _, e := range state.CatalogList(roster.Prefix) {
		rows[e.Key] = e.Value
	}
	r, err := roster.FromRows(rows)
	if err != nil {
		return nil, err
	}
	if r.Encryption == nil && isVault(data) { // the node was cut off before it had stored its roster
		r.Encryption = &roster.Encryption{Recovery: vault.At(data).RecipientOf(vault.RecoveryWrap)}
	}
	return &loneStore{Stored: stored, state: state, roster: r}, nil
}

func errNotAlone(data string, stored membership.Stored) error {
	return errors.New(errors.KindInvalid, `the cluster of node %s has other members (%s), and nothing was changed. Start them, and run dfs status there.
  If one of them leads, run dfs token create --role node there, and here: dfs join --replace --id %[1]s --data %[3]s -
  If too few are left for a leader, as in a cluster of two, run dfs node recover on one, and then join without --replace.
  Only if all of them are lost or reinstalled, run dfs node recover --data %[3]s here, and repeat this command.`,
		stored.Node, strings.Join(stored.OtherVoters, ", "), data)
}
