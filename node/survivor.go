package node

import (
	"cmp"
	"log/slog"
	"path/filepath"

	"dfs/blockstore"
	"dfs/blockstore/device"
	"dfs/blockstore/raftstore"
	"dfs/internal/vocab/membership"
)

// Survivor is a stopped node's data directory, opened for a recovery.
type Survivor struct {
	*raftstore.Survivor
	device *device.Device
}

// OpenSurvivor opens the data directory of a stopped node; see raftstore.OpenSurvivor.
func OpenSurvivor(data string, log *slog.Logger) (*Survivor, error) {
	if err := checkNoStandby(data); err != nil {
		return nil, err
	}
	dev, err := openStoppedDevice(data, log)
	if err != nil {
		return nil, err
	}
	s, err := raftstore.OpenSurvivor(data, dev, log)
	if err != nil {
		_ = dev.Close()
		return nil, err
	}
	return &Survivor{Survivor: s, device: dev}, nil
}

// Inspect reads the data directory of a stopped node; see raftstore.Options.Stopped.
func Inspect(data string) (*blockstore.State, membership.Stored, error) {
	log := slog.New(slog.DiscardHandler) // each failure also reaches its caller
	dev, err := openStoppedDevice(data, log)
	if err != nil {
		return nil, membership.Stored{}, err
	}
	replica := raftstore.Options{Dir: data, Device: dev, Logger: log}
	state, stored, err := replica.Stopped().Inspect()
	return state, stored, cmp.Or(err, dev.Close())
}

// Recover makes the stopped node in data the only member of a new cluster, even if it is the only voter already.
func Recover(data string) error {
	log := slog.New(slog.DiscardHandler) // each failure also reaches its caller
	dev, err := openStoppedDevice(data, log)
	if err != nil {
		return err
	}
	replica := raftstore.Options{Dir: data, Device: dev, Logger: log}
	_, err = replica.Stopped().Recover()
	return cmp.Or(err, dev.Close())
}

func openStoppedDevice(data string, log *slog.Logger) (*device.Device, error) {
	node, incarnation, err := raftstore.Identity(data)
	if err != nil {
		return nil, err
	}
	return device.Open(filepath.Join(data, "blocks"), device.Options{NodeID: string(node), ClusterID: incarnation, Logger: log})
}

// Close lets the directory go.
func (s *Survivor) Close() error {
	s.Survivor.Close()
	return s.device.Close()
}
