package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"dfs/pool/report"
)

// siteDebugAddr serves each process's profiles, on the loopback of its own host.
const siteDebugAddr = "127.0.0.1:6060"

func (b *box) debugAddr() string {
	if b.isGuest {
		return "127.0.0.1:6061"
	}
	return siteDebugAddr
}

// siteDFS is dfs with TLS, set up as the README says. The first three boxes vote, and the others are storage nodes.
type siteDFS struct {
	pool   bool
	parity int // 0: three copies
	// storeSize, if set, is the store's capacity, and keeps the store off the boxes' disks.
	storeSize   string
	encrypt     bool
	eraseAtOnce bool // for a figure that counts the disks' free bytes after a removal
}

// dfs runs a command with a box's configuration.
func (s *site) dfs(b *box, args ...string) (string, error) {
	return b.Output(slices.Concat([]string{s.c.dfs}, args, []string{"--config", s.path(b, "config")})...)
}

func (s *site) administer(args ...string) error {
	_, err := s.dfs(s.boxes[0], args...)
	return err
}

func (s *site) spawnDFS(b *box, args ...string) error {
	return s.spawn(b, slices.Concat([]string{s.c.dfs}, args, []string{"--config", s.path(b, "config"), debugFlag, b.debugAddr()})...)
}

func (s *site) poolStatus() (status report.Pool, _ error) {
	out, err := s.dfs(s.boxes[0], "pool", "status", "--json")
	if json.Unmarshal([]byte(out), &status) != nil {
		return status, fmt.Errorf("dfs pool status printed %q: %v", out, err)
	}
	return status, nil
}

// enrol runs dfs join or dfs login with a new token.
func (s *site) enrol(b *box, role string, args ...string) error {
	token, err := s.dfs(s.boxes[0], "token", "create", "--role", role)
	if err == nil {
		_, err = s.dfs(b, append(args, token)...)
	}
	return err
}

func (d siteDFS) startServers(s *site) error {
	for i := range s.boxes {
		if err := d.startNode(s, i); err != nil {
			return err
		}
	}
	for _, desk := range s.desks {
		if err := s.enrol(desk, "mount", "login"); err != nil {
			return err
		}
	}
	if err := s.administer(noSchedule...); err != nil || !d.pool {
		return err
	}
	if d.encrypt {
		if err := s.awaitEncryption(); err != nil {
			return err
		}
	}
	return await(func() error {
		if status, err := s.poolStatus(); len(status.Nodes) < len(s.boxes) {
			return fmt.Errorf("only %d boxes have reported their disks: %v", len(status.Nodes), err)
		}
		if d.parity > 0 {
			return s.administer("pool", "enable", "--parity", fmt.Sprint(d.parity))
		}
		return s.administer("pool", "enable")
	})
}

func (d siteDFS) startNode(s *site, i int) (err error) {
	b := s.boxes[i]
	data, server := s.path(b, "data"), []string{"server"}
	if i < farmNodes && d.storeSize == "" {
		data = filepath.Join(b.disks[0].Dir, "store")
	} else if i < farmNodes {
		server = append(server, "--capacity", d.storeSize)
	}
	if b.ssd != nil {
		data = b.ssd.Dir
	}
	if d.eraseAtOnce {
		server = append(server, "--erase-after", "0")
	}
	flags := []string{"--no-start", "--id", b.name, "--listen", b.Address + ":7470", "--data", data}
	for _, disk := range b.disks {
		if dir := filepath.Join(disk.Dir, "pool"); d.pool {
			if err := os.Mkdir(dir, 0o700); err != nil {
				return err
			}
			flags = append(flags, "--disk", dir)
		}
	}
	switch {
	case i == 0 && d.encrypt:
		err = s.administer(append([]string{"init", "--encrypt"}, flags...)...)
	case i == 0:
		err = s.administer(append([]string{"init"}, flags...)...)
	case i < farmNodes:
		err = s.enrol(b, "node", append([]string{"join"}, flags...)...)
	default:
		err = s.enrol(b, "storage", append([]string{"join"}, flags...)...)
	}
	if err == nil {
		err = s.spawnDFS(b, server...)
	}
	if err != nil {
		return err
	}
	return await(func() error {
		status, _ := s.dfs(s.boxes[0], "status", "--json") // it fails while the cluster is incomplete
		if len(voterLine.FindAllString(status, -1)) < min(i+1, farmNodes) {
			return fmt.Errorf("%s does not vote:\n%s", b.name, status)
		}
		return nil
	})
}

func (siteDFS) mount(s *site, desk *box) error {
	if err := s.spawnDFS(desk, append([]string{"mount", "--foreground", desk.mnt}, desk.mountFlags...)...); err != nil {
		return err
	}
	return awaitMount(desk.mnt)
}

func (d siteDFS) settle(s *site) error {
	if !d.pool {
		return s.administer("status", "--wait-healthy")
	}
	return s.administer("pool", "status", "--wait-idle")
}
