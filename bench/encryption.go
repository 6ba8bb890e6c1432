package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"dfs/bench/lab"
	"dfs/cmd/dfs/cli/workload"
)

// encryptedSpeedMin is the least speed of an encrypted cluster on one machine, as a multiple of an unencrypted one's.
const encryptedSpeedMin = 0.8

// ext4System is a cluster with TLS and a pool. Each node has an ext4 of its own, which can encrypt.
type ext4System struct {
	dfsSystem
	encrypt bool
	disks   lab.Lab // without hosts
}

func (s *ext4System) start(dir string) error {
	s.farm = &farm{c: s.c, dir: filepath.Join(dir, "farm"), host: "127.0.0.1"}
	s.disks.FileSystem = lab.EncryptableExt4
	if err := os.Mkdir(s.farm.dir, 0o755); err != nil {
		return err
	}
	var used []string
	for i := range farmNodes {
		disk, err := s.disks.AddDisk(filepath.Join(dir, fmt.Sprint("disk", i)), 8*gibi, lab.Limits{})
		if err != nil {
			return err
		}
		store, pool := filepath.Join(disk.Dir, "store"), filepath.Join(disk.Dir, "pool")
		if err := os.Mkdir(pool, 0o700); err != nil {
			return err
		}
		flags := []string{"--data", store, "--disk", pool}
		if i == 0 && s.encrypt {
			flags = append(flags, "--encrypt")
		}
		s.farm.enrolFlags[i] = flags
		used = append(used, store, pool)
	}
	if err := s.farm.startTLSNodes(); err != nil {
		return err
	}
	if err := s.administer(0, "pool", "enable"); err != nil || !s.encrypt {
		return err
	}
	return awaitEncrypted(used...)
}

func (s *ext4System) stop() error { return cmp.Or(s.dfsSystem.stop(), s.disks.Close()) }

// awaitEncrypted waits until stores or pool disks are encrypted and unlocked.
func awaitEncrypted(dirs ...string) error {
	return await(func() error {
		for _, dir := range dirs {
			if !isUnlocked(dir) {
				return fmt.Errorf("%s is locked, or not encrypted", dir)
			}
		}
		return nil
	})
}

// isUnlocked looks for a file that each encrypted store and pool disk has. Without the key, its name is unreadable.
func isUnlocked(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "encrypted", "key"))
	return err == nil
}

// benchEncryption compares some rows on an encrypted and an unencrypted cluster, which take turns.
func benchEncryption(c config) (lines []result, _ error) {
	c.systems = systemUnencrypted + "," + systemEncrypted
	c.json = ""
	r := &runner{c: c, selected: map[string]bool{"write": true, "read": true, "create": true, "sync": true},
		results: &results{}}
	r.measureAll(context.Background(), r.entrants())
	for _, row := range r.results.Rows {
		ours, theirs := row.Systems[systemEncrypted], row.Systems[systemUnencrypted]
		if failure := cmp.Or(ours.Error, theirs.Error); failure != "" {
			return nil, fmt.Errorf("%s: %s", row.Name, failure)
		}
		ratio, _ := row.ratio(systemEncrypted, systemUnencrypted) // both have been measured
		unit := workload.Unit(row.Unit)
		lines = append(lines, result{
			name:    "encrypted: " + row.Title,
			value:   fmt.Sprintf("%s = %.2f x (%.4g)", unit.Format(ours.Median), ratio, ours.Rounds),
			against: fmt.Sprintf("unencrypted: %s (%.4g)", unit.Format(theirs.Median), theirs.Rounds),
			bound:   fmt.Sprintf("at least %.1f x the speed", encryptedSpeedMin),
			met:     ratio >= encryptedSpeedMin,
		})
	}
	return lines, errors.Join(r.failures...)
}
