package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// siteMooseFS has a chunk server on each box, and the master on the first.
type siteMooseFS struct {
	masterApart bool // the master's files are not on the box's disk
}

func (m siteMooseFS) startServers(s *site) error {
	if _, err := exec.LookPath("mfsmaster"); err != nil {
		return fmt.Errorf("%w (scripts/setup.sh peers installs it)", err)
	}
	master := s.boxes[0]
	home := master.disks[0].Dir
	if m.masterApart {
		home = s.path(master, "data")
	}
	err := m.startServer(s, master, home, "mfsmaster", "EXPORTS_FILENAME = DIR/exports",
		map[string]string{"metadata.mfs": "MFSM NEW", "exports": "* / rw,alldirs,admin,maproot=0:0\n"})
	if err == nil {
		err = master.awaitListener(9421)
	}
	for _, b := range s.boxes {
		chunks := filepath.Join(b.disks[0].Dir, "chunks")
		err = cmp.Or(err, os.Mkdir(chunks, 0o755), m.startServer(s, b, b.disks[0].Dir, "mfschunkserver",
			"HDD_CONF_FILENAME = DIR/disks\nMASTER_HOST = "+master.Address, map[string]string{"disks": chunks + "\n"}))
	}
	desk := s.desks[0]
	if err = cmp.Or(err, m.mount(s, desk)); err != nil {
		return err
	}
	// All chunk servers take part once a file can have a copy on each.
	probe := fmt.Sprintf(`cd "$1"; rm -f probe; touch probe; mfssetgoal %d probe; echo x >>probe; [ "$(mfsfileinfo probe | grep -c VALID)" = %[1]d ]`,
		len(s.boxes))
	return await(func() error {
		_, err := desk.Output("sh", "-ec", mooseFS.prepare+"; "+probe, "prepare", desk.mnt)
		return err
	})
}

// startServer starts a program in a new directory below home, with the given files. DIR in the settings stands for that
// directory.
func (siteMooseFS) startServer(s *site, b *box, home, program, settings string, files map[string]string) error {
	dir := filepath.Join(home, program)
	files["config"] = strings.ReplaceAll(settings+"\nWORKING_USER = root\nWORKING_GROUP = root\nDATA_PATH = DIR\n", "DIR", dir)
	for name, content := range files {
		if err := cmp.Or(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644)); err != nil {
			return err
		}
	}
	return s.spawn(b, program, "-f", "-c", filepath.Join(dir, "config"), "start")
}

func (siteMooseFS) mount(s *site, desk *box) error {
	if err := s.spawn(desk, "mfsmount", "-f", "-H", s.boxes[0].Address, desk.mnt); err != nil {
		return err
	}
	return awaitMount(desk.mnt)
}

func (siteMooseFS) settle(*site) error { return nil }
