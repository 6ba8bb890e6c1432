package enumerate

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"time"

	"dfs/blockstore"
	"dfs/node/storage"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/simdisk"
	"dfs/wal"
)

// The disks of a site: one for each storage node, and the replica's.
const (
	diskA = iota
	diskB
	diskC
	diskD
	diskReplica
)

var poolNodes = [diskReplica]string{"a", "b", "c", "d"}

// syncStep is how much longer each disk takes for a sync than the one before it. So the nodes finish the same work one
// after another, and a reply or a removal that does not wait for the last one has crash points behind it.
const syncStep = 25 * time.Millisecond

// poolImage is a site that is switched off.
type poolImage struct {
	disks [diskReplica + 1]*simdisk.Disk
	ids   [diskReplica]slot.DiskID
	data  string // the parent of the nodes' data directories, which do not change after the first start
	poolTrial
	facts poolFacts
}

// clone copies the disks, and puts the copies under one power supply.
func (i poolImage) clone(rng *rand.Rand) (_ poolImage, err error) {
	power := simdisk.NewPower(rng)
	for n, d := range i.disks {
		if i.disks[n], err = d.Clone(nil); err != nil {
			return i, err
		}
		i.disks[n].Power = power
	}
	return i, nil
}

// poolSite is four storage nodes, and a real replica with their table.
type poolSite struct {
	poolImage
	*pooltest.Cluster
	network *pooltest.Network
	ctx     context.Context // ends with the power
	log     *replicaLog
	nodes   [diskReplica]*storage.Service
}

// run starts a site whose leader is silent, calls f, and cuts the power.
func (i poolImage) run(f func(*poolSite) error) error {
	m, err := start(i.disks[diskReplica])
	if err != nil {
		return err
	}
	defer m.stop()
	ctx, cancel := context.WithCancel(background())
	go func() { <-m.disk.Lost(); cancel() }()
	s := &poolSite{poolImage: i, ctx: ctx, log: &replicaLog{ctx: ctx, machine: m}}
	s.Cluster = pooltest.NewCluster(s.log)
	s.Silent.Store(true)
	if err := s.log.openWriter(); err != nil {
		return err
	}
	if s.network, err = pooltest.NewNetwork(s.Cluster); err != nil {
		return err
	}
	defer s.network.Close()
	for n, name := range poolNodes {
		if i.facts.lost[n] {
			continue
		}
		planted := &plantedNode{defect: i.plant, syncTakes: time.Duration(n) * syncStep}
		s.nodes[n], err = storage.Open(storage.Options{Node: name, Storage: true, Data: filepath.Join(i.data, name),
			Disks: []string{"/d"}, Machine: &pooltest.Wrapped{Machine: simdisk.Mounts{"/d": i.disks[n]}, Wrap: planted.wrap},
			Cluster: s.network.Connect(name)})
		if err != nil {
			return err
		}
		defer s.nodes[n].Close()
		s.nodes[n].Start()
		planted.Disks = s.nodes[n]
		s.network.Serve(name, planted)
	}
	defer m.disk.Cut()
	return f(s)
}

// replicaLog is a pooltest.Log on a replica.
type replicaLog struct {
	ctx     context.Context
	machine *machine
	writer  blockstore.WriterID
	epoch   blockstore.Epoch
	seq     uint64
}

func (l *replicaLog) token() blockstore.Token { return blockstore.Token{byte(l.epoch), 1} }

func (l *replicaLog) propose(commands ...blockstore.Command) error {
	for _, cmd := range commands {
		res, err := l.machine.node.Propose(l.ctx, cmd)
		if err != nil {
			return err
		}
		if res.Err != nil {
			return res.Err
		}
	}
	return nil
}

func (l *replicaLog) openWriter() error {
	l.epoch = blockstore.Epoch(l.machine.node.Leadership().Term)
	features := uint64(blockstore.AnnouncedFeatures())
	res, err := l.machine.propose(blockstore.Command{Kind: blockstore.CmdOpenWriter, Token: l.token(), Name: "pool",
		TTLMilli: 10000, Value: features})
	if err != nil {
		return err
	}
	l.writer = res.Writer
	return l.propose(blockstore.Command{Kind: blockstore.CmdBeginEpoch, Epoch: l.epoch},
		blockstore.Command{Kind: blockstore.CmdAttachWriter, Writer: l.writer, Token: l.token(), Epoch: l.epoch},
		blockstore.Command{Kind: blockstore.CmdActivateFeatures, Writer: l.writer, Value: features})
}

func (l *replicaLog) Table() (t *table.Table, index uint64) {
	l.machine.node.View(func(s *blockstore.State, applied uint64) { t, index = s.Pool().Clone(), applied })
	return t, index
}

func (l *replicaLog) Change(changes ...table.Change) error {
	return l.propose(blockstore.Command{Kind: blockstore.CmdChangePool, Writer: l.writer, Token: l.token(),
		Record: table.Encode(changes...)})
}

func (l *replicaLog) Record(events table.Events) error {
	var record wal.Record
	record.Sections.Append(wal.SectionPool, events)
	l.seq++
	return l.propose(blockstore.Command{Kind: blockstore.CmdWrite, Writer: l.writer, Token: l.token(), Epoch: l.epoch,
		Seq: l.seq, Record: record.AppendTo(nil)})
}
