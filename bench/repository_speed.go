package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"dfs/bench/lab"
)

const (
	speedFiles   = 500 // of 1 MiB
	linkFiles    = 250
	linkShareMin = 0.85
)

// firstRuns compares first backups and restores with restic's. The prefixes turn a directory into a target.
type firstRuns struct {
	files                int
	prefix, resticPrefix string
	resticOptions        []string
	backups, restores    duel
}

func (f *firstRuns) measure(c config, where string) ([]result, error) {
	if err := withSource(c, "first", func(s source) error {
		err := s.fill(f.files, mebi)
		for i := 0; i < c.rounds && err == nil; i++ {
			dir := filepath.Join(s.dir, "targets")
			err = cmp.Or(f.round(s, dir), os.RemoveAll(dir))
		}
		return err
	}); err != nil {
		return nil, err
	}
	what := fmt.Sprintf("%d files of 1 MiB, %s", f.files, where)
	return []result{f.backups.row("first backup of "+what, "restic from a mount", 1),
		f.restores.row("restore of "+what, "restic into a mount", 1)}, nil
}

func (f *firstRuns) round(s source, dir string) error {
	r, err := s.initRepository(f.prefix + dir + "/dfs")
	peer, peerErr := s.initRestic(f.resticPrefix+dir+"/restic", f.resticOptions...)
	if err := cmp.Or(err, peerErr); err != nil {
		return err
	}
	ours, err := s.transfer("backup", r.target)
	theirs, peerErr := peer.backUp(s)
	if err := cmp.Or(err, peerErr); err != nil {
		return err
	}
	f.backups.add(ours.took, theirs)
	ours, err = r.restore(s.c)
	theirs, peerErr = peer.restore(s.c)
	f.restores.add(ours.took, theirs)
	return cmp.Or(err, peerErr)
}

func benchRepoSpeed(c config) ([]result, error) {
	return (&firstRuns{files: speedFiles / int(c.shrink)}).measure(c, "in a directory")
}

// benchRepoLink puts the cluster on one host, and OpenSSH on another behind a link of 200 Mbit/s.
func benchRepoLink(c config) (results []result, err error) {
	l, err := lab.Open()
	defer func() { err = cmp.Or(err, l.Close()) }()
	if err != nil {
		return nil, err
	}
	box, boxErr := l.AddHost()
	vault, err := l.AddHost()
	if err := cmp.Or(boxErr, err); err != nil {
		return nil, err
	}
	keys := filepath.Join(c.dir, "ssh")
	if err := vault.Throttle(); err != nil {
		return nil, err
	}
	stopSSH, err := startSSH(vault, keys)
	if err != nil {
		return nil, err
	}
	defer stopSSH()
	f := firstRuns{files: linkFiles / int(c.shrink), prefix: "sftp://root@" + vault.Address,
		resticPrefix:  "sftp:" + vault.Address + ":",
		resticOptions: []string{"-o", fmt.Sprintf("sftp.command=ssh -F '%s' %s -s sftp", keys+"/client", vault.Address)}}
	if err := box.Do(func() error { // the processes that this thread starts inherit its network
		err := await(func() error { return execute("ssh", "-F", keys+"/client", vault.Address, "true") })
		if err == nil {
			results, err = f.measure(c, "over SFTP")
		}
		return err
	}); err != nil {
		return nil, err
	}
	wire := []float64{(time.Duration(f.files) * mebi * 8 * time.Microsecond / 200).Seconds()}
	return append(results, (&duel{f.backups.ours, wire}).row("that backup", "200 Mbit/s", linkShareMin),
		(&duel{f.restores.ours, wire}).row("that restore", "200 Mbit/s", linkShareMin)), nil
}

// startSSH runs OpenSSH on a host, with new keys in a directory. Later commands of dfs log in there as root.
func startSSH(vault *lab.Host, keys string) (stop func(), _ error) {
	if err := cmp.Or(execute("sh", "-ec", sshFiles, "sh", keys, vault.Address),
		os.Setenv("DFS_SSH_KEY", keys+"/user"), os.Setenv("DFS_SSH_KNOWN_HOSTS", keys+"/known")); err != nil {
		return nil, err
	}
	sshd := vault.Command("/usr/sbin/sshd", "-D", "-e", "-f", keys+"/server")
	if err := startChild(sshd); err != nil {
		return nil, err
	}
	return func() { _, _ = sshd.Process.Kill(), sshd.Wait() }, nil
}

// sshFiles writes the keys and settings of both sides into $1, for a server at $2.
const sshFiles = `mkdir -p "$1" /run/sshd; cd "$1"
for key in host user; do ssh-keygen -q -t ed25519 -N '' -f $key; done
echo "$2 $(cat host.pub)" >known
printf '%s\n' "ListenAddress $2" "HostKey \"$1/host\"" "AuthorizedKeysFile \"$1/user.pub\"" "StrictModes no" \
	"PidFile none" "AuthenticationMethods publickey" "UsePAM no" "Subsystem sftp internal-sftp" >server
printf '%s\n' "IdentityFile \"$1/user\"" "IdentityAgent none" "UserKnownHostsFile \"$1/known\"" "BatchMode yes" >client`
