package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
)

const systemSSHFS = "sshfs"

// siteSSHFS is an sshd on the first box, which keeps one copy. It has keys of its own, and serves only SFTP.
type siteSSHFS struct{}

// configureSSH writes the keys and the settings of both ends into the directory $1, for a server at the address $2.
const configureSSH = `mkdir -p "$1" /run/sshd; cd "$1"
for key in host user; do ssh-keygen -q -t ed25519 -N '' -f $key; done
echo "$2 $(cat host.pub)" >known_hosts
cat >server <<END
ListenAddress $2
HostKey "$1/host"
AuthorizedKeysFile "$1/user.pub"
AuthenticationMethods publickey
StrictModes no
PidFile none
DisableForwarding yes
Subsystem sftp internal-sftp
ForceCommand internal-sftp
END
cat >client <<END
IdentityFile "$1/user"
IdentityAgent none
UserKnownHostsFile "$1/known_hosts"
BatchMode yes
END`

func (siteSSHFS) startServers(s *site) error {
	sshd, err := exec.LookPath("sshd")
	if err != nil {
		return fmt.Errorf("%w (scripts/setup.sh long installs it)", err)
	}
	server := s.boxes[0]
	dir := s.path(server, "ssh")
	if err := execute("sh", "-ec", configureSSH, "sh", dir, server.Address); err != nil {
		return err
	}
	if err := s.spawn(server, sshd, "-D", "-e", "-f", filepath.Join(dir, "server")); err != nil {
		return err
	}
	return server.awaitListener(22)
}

func (siteSSHFS) mount(s *site, desk *box) error {
	server := s.boxes[0]
	source := server.Address + ":" + server.disks[0].Dir
	if err := s.spawn(desk, "sshfs", "-f", "-F", s.path(server, "ssh/client"), source, desk.mnt); err != nil {
		return err
	}
	return awaitMount(desk.mnt)
}

func (siteSSHFS) settle(*site) error { return nil }
