package partition

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"dfs/tests/check"
	"dfs/tests/harness"
)

// snapshotClient is the client that a snapshot's reads have in the history.
const snapshotClient = 100

// snapshotRead stands in the history for one part of a snapshot's contents. It begins when the snapshot is requested,
// and returns when the snapshot is known to exist. So it must show every earlier operation that was not lost with its
// session, and no later one. allowForAbsence has the exception.
type snapshotRead struct {
	*check.Operation
	// decode finds the read's result in the contents.
	decode func(contents map[string]string) (check.Output, error)
}

// beginSnapshotReads begins a read of each register, of the appended file, of each created name, and of all links.
func beginSnapshotReads(h *check.History) (reads []snapshotRead) {
	begin := func(in check.Input, decode func(map[string]string) (check.Output, error)) {
		reads = append(reads, snapshotRead{h.Begin(snapshotClient, in), decode})
	}
	for k := range registers {
		begin(check.Input{Kind: check.Read, Key: fmt.Sprintf("block %d", k)}, func(c map[string]string) (check.Output, error) {
			if size := len(c["registers"]); size != registers*blockSize {
				return check.Output{}, fmt.Errorf("the file of registers has %d bytes", size)
			}
			block := c["registers"][k*blockSize:][:blockSize]
			v := binary.LittleEndian.Uint64([]byte(block))
			if block != string(filled(v)) {
				return check.Output{}, fmt.Errorf("block %d is torn", k)
			}
			return check.Output{Value: v}, nil
		})
	}
	begin(check.Input{Kind: check.ReadAll}, func(c map[string]string) (check.Output, error) {
		return check.Output{Text: c["appends"]}, nil
	})
	for _, name := range fewNames {
		begin(check.Input{Kind: check.Stat, Key: name}, func(c map[string]string) (out check.Output, _ error) {
			_, out.OK = c["existence/"+name]
			return out, nil
		})
	}
	begin(check.Input{Kind: check.ReadLinks}, func(c map[string]string) (out check.Output, _ error) {
		for _, name := range fewNames {
			if target, ok := c["names/"+name]; ok {
				out.Text += name + "=" + target + ";"
			}
		}
		return out, nil
	})
	return reads
}

func (o *operator) oldestUnsynced() map[*client]*check.Operation {
	oldest := map[*client]*check.Operation{}
	for _, c := range o.clients {
		if op := c.oldestUnsynced.Load(); op != nil {
			oldest[c] = op
		}
	}
	return oldest
}

func (o *operator) expiredByMount() map[*harness.Mount]int {
	expired := map[*harness.Mount]int{}
	for _, m := range o.w.mounts {
		expired[m] = o.w.expiredLeases([]*harness.Mount{m})
	}
	return expired
}

// allowForAbsence lets a snapshot lack the unsynced operations of the mounts whose leases have expired in this round.
// A snapshot does not wait for an absent mount, which may still flush them when it returns.
func (o *operator) allowForAbsence(s *snapshot) {
	expired := o.expiredByMount()
	for c, oldest := range s.unsynced {
		if expired[c.mount] > o.expired[c.mount] {
			for _, read := range s.reads {
				read.Backdate(oldest)
			}
		}
	}
}

// exists lets the snapshot's reads return. fillReads must give them their results before the history is checked.
func (s *snapshot) exists() {
	s.taken = true
	for _, read := range s.reads {
		read.Done(check.Output{})
	}
}

func (s *snapshot) fillReads() (err error) {
	for _, read := range s.reads {
		if read.Output, err = read.decode(s.contents); err != nil {
			return err
		}
	}
	return nil
}

// readRound returns the bytes of the clients' files and the targets of their links, by path below a round's directory.
func readRound(dir string) (map[string]string, error) {
	contents := map[string]string{}
	for _, name := range []string{"registers", "appends", "counter"} {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		contents[name] = string(data)
	}
	for _, name := range fewNames {
		_, statErr := os.Lstat(filepath.Join(dir, "existence", name))
		if statErr == nil {
			contents["existence/"+name] = ""
		}
		target, linkErr := os.Readlink(filepath.Join(dir, "names", name))
		if linkErr == nil {
			contents["names/"+name] = target
		}
		for _, err := range []error{statErr, linkErr} {
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
		}
	}
	return contents, nil
}
