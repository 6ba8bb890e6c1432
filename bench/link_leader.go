package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"dfs/bench/lab"
	"dfs/tests/support/hop"
)

const (
	giveWayMax = 20 * time.Second
	jumboMTU   = 9000

	steadyTime      = 10 * time.Minute
	steadyLinkBits  = 8e6
	steadyFileBytes = 16 * mebi
)

var steadyDisk = lab.Limits{BytesPerSecond: 4 * mebi, OperationsPerSecond: 100}

// benchLinkLeader gives each fault a new cluster.
func benchLinkLeader(c config) (results []result, _ error) {
	port := hop.Shape{PacketMax: 1500}
	for _, fault := range []struct {
		name string
		link hop.Link
	}{
		{"drops large packets", hop.Link{Up: port, Down: port, MTU: jumboMTU}},
		{"drops new inbound connections", hop.Link{Down: hop.Shape{DropsSYN: true}, MTU: jumboMTU}},
	} {
		rows, err := onLinkSite(c, func(s *site) ([]result, error) {
			row := result{name: "until the cluster works after the leader's link " + fault.name,
				bound: fmt.Sprint("at most ", giveWayMax)}
			took, err := s.timeRecovery(fault.link)
			row.value, row.met = judgeTime(took, giveWayMax)
			return []result{row.unless(err)}, nil
		})
		if err != nil {
			return nil, err
		}
		results = append(results, rows...)
	}
	return results, nil
}

// timeRecovery gives the leader a faulty link. The time ends when a running mount and a new one have each synced a file
// for the store and one for the pool.
func (s *site) timeRecovery(faulty hop.Link) (time.Duration, error) {
	leader, err := s.leader()
	for _, b := range s.hosts() {
		err = cmp.Or(err, b.link.SetLink(hop.Link{MTU: jumboMTU}))
	}
	if err != nil {
		return 0, err
	}
	desks, newcomer := s.desks[:2], s.desks[1]
	newcomer.end(syscall.SIGTERM)
	if err := leader.link.SetLink(faulty); err != nil {
		return 0, err
	}
	start := time.Now()
	err = inParallel(len(desks), func(i int) error {
		if desks[i] == newcomer {
			if err := s.software.mount(s, newcomer); err != nil {
				return err
			}
		}
		path := filepath.Join(desks[i].mnt, desks[i].name)
		return await(func() error {
			if err := writeSynced(path+"-small", 32<<10); err != nil {
				return err
			}
			return writeSynced(path+"-large", mebi)
		})
	})
	return time.Since(start), err
}

func (s *site) leader() (*box, error) {
	out, err := s.dfs(s.boxes[0], "status", "--json")
	var status struct{ Nodes []struct{ Node, Role string } }
	err = cmp.Or(err, json.Unmarshal([]byte(out), &status))
	for _, n := range status.Nodes {
		for _, b := range s.boxes {
			if n.Role == "leader" && n.Node == b.name {
				return b, nil
			}
		}
	}
	return nil, fmt.Errorf("dfs status names no leader: %v", err)
}

// benchLinkSteady counts the elections that a cluster has from overload alone.
func benchLinkSteady(c config) ([]result, error) {
	return onLinkSite(c, func(s *site) ([]result, error) {
		elected := func(b *box) (int64, error) { return s.countLogged(b, `msg="this node leads"`) }
		before, err := s.sum(elected)
		for _, b := range s.boxes {
			err = cmp.Or(err, b.link.SetLink(hop.Both(hop.Shape{BitsPerSecond: steadyLinkBits})),
				b.disks[0].Throttle(steadyDisk))
		}
		if err != nil {
			return nil, err
		}
		start := time.Now()
		written, failed := s.overload(start.Add(steadyTime / time.Duration(c.shrink)))
		took := time.Since(start)
		after, err := s.sum(elected)
		var busiest int64
		for _, b := range s.boxes {
			busiest = max(busiest, b.link.Traffic().Up, b.link.Traffic().Down)
		}
		row := result{
			name:  fmt.Sprintf("changes of the leader in %v of full links and slow disks", took.Round(time.Second)),
			value: fmt.Sprint(after - before),
			against: fmt.Sprintf("%d MiB written and read; the busiest link was %.0f%% full",
				written/mebi, 100*8*float64(busiest)/took.Seconds()/steadyLinkBits),
			bound: "none", met: after == before && before > 0 && written > 0,
		}
		return []result{row.unless(failed)}, err
	})
}

// overload lets each desktop write small and large files, which the next desktop reads. It returns the bytes written.
func (s *site) overload(end time.Time) (int64, error) {
	large := max(steadyFileBytes/s.c.shrink, mebi)
	sizes := []int64{48 << 10, large, large, large} // one writer for each
	var written atomic.Int64
	err := inParallel(len(sizes)*len(s.desks), func(i int) error {
		writer, reader := s.desks[i%len(s.desks)], s.desks[(i+1)%len(s.desks)]
		size := sizes[i/len(s.desks)]
		for n := 0; time.Now().Before(end); n++ {
			name := fmt.Sprint("load", i, "-", n)
			if err := writeSynced(filepath.Join(writer.mnt, name), size); err != nil {
				return err
			}
			if err := readVerified(filepath.Join(reader.mnt, name), size); err != nil {
				return err
			}
			written.Add(size)
		}
		return nil
	})
	return written.Load(), err
}
