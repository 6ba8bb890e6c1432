package logcut

import (
	"cmp"
	"crypto/rand"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/space/diskspace"
	"dfs/wal/seglog"
)

const (
	// stagePrefix and the new cluster's id name the directory in which the new stores are written.
	stagePrefix = "cut-"
	// unseenInodes is how many inode numbers are skipped for lost entries that cannot be read. That is more files than
	// a log has room for, and still leaves the numbers within 32 bits.
	unseenInodes = 1 << 24
	// unseenEntriesMax bounds the indexes that are skipped beyond the node's own log. Other logs may be months ahead,
	// but its blocks are not.
	unseenEntriesMax = 1 << 18
	// An append has at most so many entries, and about so many bytes.
	batchEntries, batchBytes = 4096, 4 << 20
)

// Commit makes the cut, and returns the id of the new cluster. Call it once.
func (p *Plan) Commit() (cluster string, err error) {
	dir := p.cfg.Dir
	term := uint64(p.replay.state.Epoch()) // epochs are terms, and outlive a lost stable store
	for _, s := range p.sources {
		term = max(term, s.highestTerm())
	}
	term++
	lastLost := max(p.sources[0].last, p.summary.Kept.Index+1)
	lastLost = max(lastLost, min(p.summary.Newest.Index, lastLost+unseenEntriesMax))
	tail, err := p.skipInodes(lastLost+1, term)
	if err != nil {
		return "", err
	}
	if name := p.summary.Snapshot; name != "" {
		cmd := blockstore.CreateSnapshotCommand(name, time.Now())
		tail = append(tail, &raft.Log{Index: tail[len(tail)-1].Index + 1, Term: term, Type: raft.LogCommand, Data: cmd.Encode()})
	}
	record := p.cfg.Record.Recover(p.summary.Address, tail[len(tail)-1].Index, term)
	if err = p.stage(record, tail); err == nil {
		err = p.forgetImages()
	}
	if err != nil {
		_ = removeStages(dir) // or the next cut does
		return "", errors.New(errors.KindOf(err), "nothing was changed, because a write in %s has failed; "+
			"check that disk and its free space, and run the command again: %w", dir, err)
	}
	if err := identity.Save(dir, record); err != nil { // it may be in place all the same, so the stage stays
		return "", errors.New(errors.KindOf(err), "%w; run the command again", err)
	}
	_, err = Finish(dir, record)
	return record.Cluster, err
}

// skipInodes returns the entries of a session that takes the inode numbers which the blocks may already name.
func (p *Plan) skipInodes(index, term uint64) (entries []*raft.Log, err error) {
	var session blockstore.Session
	_, _ = rand.Read(session.Token[:]) // never fails
	add := func(cmd blockstore.Command) {
		cmd.Writer, cmd.Token = session.Writer, session.Token
		entry := &raft.Log{Index: index + uint64(len(entries)), Term: term, Type: raft.LogCommand, Data: cmd.Encode()}
		entries = append(entries, entry)
		result, _ := p.replay.state.Apply(entry.Index, cmd)
		session.Writer = result.Writer
		err = cmp.Or(err, result.Err)
	}
	add(blockstore.Command{Kind: blockstore.CmdOpenWriter, Name: "dfs node recover", Value: uint64(p.replay.state.Features())})
	for taken := uint64(0); taken < p.lostInodes+unseenInodes; taken += blockstore.TakeInodesMax {
		add(blockstore.Command{Kind: blockstore.CmdTakeInodes, Op: uint64(len(entries)), Count: blockstore.TakeInodesMax})
	}
	add(blockstore.Command{Kind: blockstore.CmdCloseWriter, Count: 1})
	return entries, err
}

// stage writes the stores of record's cluster durably, beside the old ones.
func (p *Plan) stage(record *identity.Record, tail []*raft.Log) (err error) {
	dir := filepath.Join(p.cfg.Dir, stagePrefix+record.Cluster)
	if err := removeStages(p.cfg.Dir); err != nil {
		return err
	}
	disk := diskspace.NewOwner(p.cfg.Dir)
	disk.MakeRoom(0)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	seg := seglog.Options{SegmentBytes: disk.SegmentBytes(), SpareAfter: math.MaxInt64, Disk: disk}
	// Raft does not run here, so every failure of a store reaches its caller.
	stores, err := raftlog.OpenStores(raftlog.Config{Dir: dir, Kind: raftlog.KindIn(p.cfg.Dir), Seg: seg, Logger: p.cfg.Logger,
		SnapshotLogger: hclog.NewNullLogger(), MarkPromised: func() error { return nil }, Fail: func(error) {}})
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, stores.Close()) }()
	if err := stores.SetTerm(tail[0].Term); err != nil {
		return err
	}
	if err := p.writeManifest(stores.Snapshots, record); err != nil {
		return err
	}
	if err := p.writeLog(stores.Entries, tail); err != nil {
		return err
	}
	_, state := p.cfg.Device.Meta()
	disk.MakeRoom(int64(len(state))) // for forgetImages and node.json
	return cmp.Or(durable.SyncDir(filepath.Join(dir, "raft")), durable.SyncDir(dir), durable.SyncDir(p.cfg.Dir))
}

// forgetImages repeats the device's checkpoint, which empties the double-write area. An image there may have an index
// that no log shows, and would pass for newer than the new cluster's checkpoints.
func (p *Plan) forgetImages() error { return p.cfg.Device.ResetTo(p.cfg.Device.Meta()) }

// writeManifest describes the device's checkpoint. The old manifests may be older than that, or damaged.
func (p *Plan) writeManifest(store raft.SnapshotStore, record *identity.Record) error {
	index, state := p.cfg.Device.Meta()
	if index == 0 {
		return nil
	}
	_, addressCodec := raft.NewInmemTransport("")
	members := raft.Configuration{Servers: record.FirstMembers()}
	sink, err := store.Create(raft.SnapshotVersionMax, index, max(p.checkpoint.Term, 1), members, index, addressCodec)
	if err != nil {
		return err
	}
	manifest := replsync.Manifest{Applied: index, Sources: []string{p.summary.Address}, State: state}
	_, err = sink.Write(manifest.Encode())
	return cmp.Or(err, sink.Close())
}

// writeLog writes the kept entries, empty ones in place of the lost, and tail.
func (p *Plan) writeLog(log raft.LogStore, tail []*raft.Log) (err error) {
	var batch []*raft.Log
	bytes := 0
	for index := p.checkpoint.Index + 1; index < tail[0].Index; index++ {
		entry := &raft.Log{Index: index, Term: tail[0].Term, Type: raft.LogNoop}
		if index <= p.summary.Kept.Index {
			if entry, _, err = p.sources.read(index, p.history.kept[index]); err != nil {
				return err
			}
		}
		batch = append(batch, entry)
		bytes += len(entry.Data)
		if len(batch) == batchEntries || bytes >= batchBytes {
			if err := log.StoreLogs(batch); err != nil {
				return err
			}
			batch, bytes = nil, 0
		}
	}
	return log.StoreLogs(append(batch, tail...))
}

// removeStages removes the work of cuts that ended before their switch. Finish must have run.
func removeStages(dir string) error {
	const clusterIDDigits = 32
	names, err := fs.Glob(os.DirFS(dir), stagePrefix+strings.Repeat("[0-9a-f]", clusterIDDigits))
	for _, name := range names {
		err = cmp.Or(err, os.RemoveAll(filepath.Join(dir, name)))
	}
	return err
}

// Finish puts the stores that a cut has written for record's cluster in place, and reports whether there were any.
// The caller holds the lock of dir, and has not opened its stores.
func Finish(dir string, record *identity.Record) (finished bool, err error) {
	if record.Recovered == nil {
		return false, nil
	}
	stage := filepath.Join(dir, stagePrefix+record.Cluster)
	staged := filepath.Join(stage, "raft")
	if _, err = os.Stat(staged); os.IsNotExist(err) {
		return false, nil
	}
	if err == nil {
		err = replaceStores(dir, staged)
	}
	if err != nil {
		return false, errors.New(errors.KindOf(err), "the cut of the log is unfinished; run dfs node recover --cut-log "+
			"again: %w", err)
	}
	_ = os.Remove(stage) // it is empty
	return true, nil
}

func replaceStores(dir, staged string) error {
	current := filepath.Join(dir, "raft")
	if err := durable.SyncDir(dir); err != nil { // the cut may have been killed before node.json was durable
		return err
	}
	if err := os.Rename(current, advice.UnusedAside(dir)); err != nil && !os.IsNotExist(err) {
		return err
	}
	if err := os.Rename(staged, current); err != nil {
		return err
	}
	return cmp.Or(durable.SyncDir(dir), durable.SyncDir(filepath.Dir(staged)))
}
