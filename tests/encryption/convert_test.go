package encryption

import (
	"bytes"
	"regexp"
	"testing"

	"dfs/internal/auth/vault"
	"dfs/tests/support/tier"
)

// writer adds numbered files through a mount until the file "writing" goes. It counts a file once that is synced.
const writer = `touch writing; (i=0; while [ -e writing ]; do
		yes "line $i of a running writer" | head -c 100k | dd of=/mnt/dfs/written/$i conv=fsync status=none || exit
		echo $i >>synced; i=$((i + 1)); sleep 0.2
	done; echo ended >ended) >writer.log 2>&1 &`

const checkWritten = `test $(wc -l <synced) -ge 10 && for i in $(cat synced); do
		yes "line $i of a running writer" | head -c 100k | cmp - /mnt/dfs/written/$i || exit
	done`

// TestConversion encrypts a cluster that is in use.
func TestConversion(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newSite(t, roomy)
	s.found("", withStore+withDisk)
	s.enablePool()
	const small, large = "words-of-a-letter", "pixels-of-a-photo"
	s.write(markedName, []byte(small))
	s.write("photo", bytes.Repeat([]byte(large), 1<<16))
	desk := newBox(t, s.network, "desk")
	desk.run("dfs login "+s.a.token("mount")+" && dfs mount /mnt/dfs && mkdir /mnt/dfs/written", "")
	desk.run(writer, "")

	s.b.run(addJob, "")
	s.step("the members", s.convertMembers)
	s.step("the backup job", s.restoreJob)
	s.step("the pool disks", s.convertPoolDisks)
	s.awaitNothingLeft()
	desk.run("cat writer.log && test ! -s writer.log && rm writing", "")
	desk.Await(t, "cat ended writer.log", "^ended\n$")

	written := s.keys()
	for _, mark := range []string{markedName, small, large, "of a running writer"} {
		written[mark] = []byte(mark)
	}
	desk.run("dfs umount /mnt/dfs", "")
	s.cutPowerAfterSync()
	if found := written.in(rawDisks(s.a), rawDisks(s.b), rawDisks(s.c)); len(found) > 0 {
		t.Errorf("the new disks reveal %q", found)
	}
	powerOn(s.nodes...)
	s.checkHealthy()
	s.checkFiles(s.a)
	desk.run("dfs mount /mnt/dfs && "+checkWritten+" && dfs umount /mnt/dfs", "")
}

const addJob = "dfs backup init --recipient $(dfs backup keygen key) /var/lib/backups && " +
	"dfs backup job add night /var/lib/backups --keep-daily 7 && dfs backup job run night"

// restoreJob pastes the command that status names. The job's credentials have gone with the old store.
func (s *site) restoreJob() {
	s.b.Await(s.t, "dfs status", "lost the job's credentials")
	command := regexp.MustCompile(`dfs backup job add --.*`).FindString(s.b.run("dfs status", "--keep-daily 7"))
	s.b.run(command+" && dfs backup job run night", "")
}

const newPoolDisk = "/mnt/disk2"

func (s *site) convertMembers() {
	s.key = keyIn(s.t, s.a.run("dfs encryption enable", ""))
	s.a.plugNew(newPoolDisk, s.sizes.poolDisk)
	for _, b := range s.nodes {
		s.a.run("dfs encryption status", "join --replace")
		s.a.fails("dfs disk add "+newPoolDisk, `not encrypted yet \(`+b.Name)
		s.a.wantState(newPoolDisk, vault.Plain)
		b.run("systemctl stop", "")
		b.Unplug(s.t, store)
		b.plugNew(store, s.sizes.store)
		b.run("dfs join --replace && dfs status --wait-healthy", "node "+b.Name+" votes")
		b.wantState(store, vault.Unlocked)
	}
	s.a.Unplug(s.t, newPoolDisk)
}

func (s *site) convertPoolDisks() {
	for _, b := range s.nodes {
		b.fails("dfs status --strict", "not encrypted")
		b.plugNew(newPoolDisk, s.sizes.poolDisk)
		b.run("dfs disk add "+newPoolDisk+" && dfs disk drain "+b.Name+":"+poolDisk, "")
	}
	for _, b := range s.nodes {
		b.Await(s.t, "dfs disk ls", " "+b.Name+" +drained ")
		b.run("dfs disk forget "+b.Name+":"+poolDisk, "")
		b.Unplug(s.t, poolDisk)
	}
}
