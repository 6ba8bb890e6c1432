package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// The names of the peers.
const (
	systemMooseFS   = "moosefs"
	systemGlusterFS = "glusterfs"
)

// mooseFS has one master and three chunk servers. The trash is off, or every removed file would take space for a day.
var mooseFS = peer{
	programs:     []string{"mfsmaster", "mfschunkserver", "mfsmount"},
	startServers: startMooseFS,
	client:       []string{"mfsmount", "-f", "-H", sandboxAddress, peerMountPoint},
	prepare:      fmt.Sprintf(`mfssetgoal %d "$1"; mfssettrashtime 0 "$1"`, peerCopies),
}

func startMooseFS(s *sandbox) error {
	files := map[string]string{
		"master/metadata.mfs": "MFSM NEW",
		"master/exports":      "* / rw,alldirs,admin,maproot=0:0\n",
		"master/config":       mooseConfig("master", "EXPORTS_FILENAME = "+sandboxData+"/master/exports"),
	}
	for i := range peerCopies {
		name := fmt.Sprint("chunks", i)
		files[name+"/disks"] = filepath.Join(sandboxData, storeName(i)) + "\n"
		files[name+"/config"] = mooseConfig(name, "HDD_CONF_FILENAME = "+filepath.Join(sandboxData, name, "disks"),
			"MASTER_HOST = "+sandboxAddress, fmt.Sprint("CSSERV_LISTEN_PORT = ", 9422+i))
	}
	for name, content := range files {
		path := filepath.Join(s.dir, name)
		if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
			return err
		}
	}
	// Each command returns when its daemon is ready.
	err := s.run("mfsmaster", "-c", sandboxData+"/master/config", "start")
	for i := 0; i < peerCopies && err == nil; i++ {
		err = s.run("mfschunkserver", "-c", fmt.Sprintf("%s/chunks%d/config", sandboxData, i), "start")
	}
	return err
}

func mooseConfig(name string, lines ...string) string {
	lines = append(lines, "WORKING_USER = root", "WORKING_GROUP = root", "DATA_PATH = "+filepath.Join(sandboxData, name))
	return strings.Join(lines, "\n") + "\n"
}

// glusterFS has one volume that is replicated over three bricks. The client is what mount.glusterfs runs.
var glusterFS = peer{
	programs:     []string{"glusterd", "gluster", "glusterfs"},
	startServers: startGlusterFS,
	client: []string{"glusterfs", "--no-daemon", "--process-name", "fuse", "--volfile-server", sandboxAddress,
		"--volfile-id", "bench", peerMountPoint},
}

func startGlusterFS(s *sandbox) error {
	if err := os.Mkdir(filepath.Join(s.dir, "var/log/glusterfs"), 0o755); err != nil {
		return err
	}
	create := []string{"gluster", "--mode=script", "volume", "create", "bench", "replica", fmt.Sprint(peerCopies)}
	for i := range peerCopies {
		create = append(create, sandboxAddress+":"+filepath.Join(sandboxData, storeName(i)))
	}
	// Each command returns when its daemons are ready. "force" allows several bricks on one machine.
	for _, command := range [][]string{{"glusterd"}, append(create, "force"), {"gluster", "--mode=script", "volume", "start", "bench"}} {
		if err := s.run(command...); err != nil {
			return err
		}
	}
	return nil
}
