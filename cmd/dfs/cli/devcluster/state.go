package devcluster

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/durable"
)

// stateVersion is the format of dev.json.
const stateVersion = 1

// State is the content of dev.json.
type State struct {
	Version  int    `json:"version"`
	PID      int    `json:"pid"` // of the supervisor
	MountPID int    `json:"mount_pid"`
	Dir      string `json:"dir"` // the mount point
	Nodes    []Node `json:"nodes"`
	Pool     bool   `json:"pool,omitempty"` // each node has a pool disk
	Share    Share  `json:"share,omitzero"`

	data   string // the data directory
	copied bool   // the data directory was copied or moved, and has not been started since
}

// Node is one node of a dev cluster.
type Node struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	PID     int    `json:"pid"`
	Data    string `json:"data"`
	Log     string `json:"log"`
	HTTP    string `json:"http,omitempty"` // the address of --http, chosen anew at each start
}

// Addresses returns the cluster as dfs commands take it.
func (s *State) Addresses() string {
	var list []string
	for _, n := range s.Nodes {
		list = append(list, n.Address)
	}
	return strings.Join(list, ",")
}

func (s *State) bootstrap() string {
	var list []string
	for _, n := range s.Nodes {
		list = append(list, n.ID+"="+n.Address)
	}
	return strings.Join(list, ",")
}

// Dead returns the ids of the nodes that do not run.
func (s *State) Dead() (ids []string) {
	for _, n := range s.Nodes {
		if !alive(n.PID, n.Data) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// Console returns the URL of the console of the last node that runs, or "". The first node is the one that users are
// invited to kill.
func (s *State) Console() string {
	for _, n := range slices.Backward(s.Nodes) {
		if n.HTTP != "" && alive(n.PID, n.Data) {
			return "http://" + n.HTTP + "/"
		}
	}
	return ""
}

// CheckMajority returns an error of KindUnavailable unless a majority of the nodes runs.
func (s *State) CheckMajority() error {
	if dead := s.Dead(); 2*len(dead) >= len(s.Nodes) {
		return errors.New(errors.KindUnavailable, "the dev cluster in %s is not ready: node %s ended, and a majority must run; "+
			"stop it (dfs dev stop --data %s) and start it again", s.data, strings.Join(dead, ", "), s.data)
	}
	return nil
}

func statePath(data string) string { return filepath.Join(data, "dev.json") }

func readState(data string) (*State, error) {
	path := statePath(data)
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	s := &State{data: data}
	if err := json.Unmarshal(b, s); err != nil {
		return nil, errors.New(errors.KindCorrupt, "%s does not parse (%w); repair it, or use another --data", path, err)
	}
	if s.Version != stateVersion {
		return nil, errors.New(errors.KindTooNew, "%s has version %d, this dfs knows %d; use the dfs that wrote it",
			path, s.Version, stateVersion)
	}
	s.relocate()
	return s, nil
}

// relocate adapts s to a data directory that was copied or moved. dev.json then names the directories, processes and
// mounts of the original, which may be running. The supervisor's pid stays, since it counts only with holdsLock.
func (s *State) relocate() {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		here := filepath.Join(s.data, filepath.Base(n.Data))
		if here != n.Data && !hostfile.Same(here, n.Data) {
			n.Data, n.Log, n.PID = here, filepath.Join(s.data, filepath.Base(n.Log)), 0
			s.Dir, s.MountPID, s.copied = "", 0, true
			s.Share.PID = 0
		}
	}
}

func (s *State) write() error {
	b, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return durable.Replace(statePath(s.data), append(b, '\n'), 0o644)
}
