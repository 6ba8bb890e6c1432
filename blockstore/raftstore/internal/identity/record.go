package identity

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	stderrors "errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/internal/net/mux"
)

// File is the name of the identity file in a data directory. Package jsonfile defines its frame.
const (
	File          = "node.json"
	recordMagic   = "dfs-node"
	recordVersion = 2
)

// Founder is a member of the first configuration.
type Founder struct {
	Node        blockstore.NodeID `json:"node"`
	Address     string            `json:"address"`
	Incarnation Incarnation       `json:"incarnation"`
}

// Record is the content of the identity file. It binds a data directory to one node of one cluster.
type Record struct {
	Node        blockstore.NodeID `json:"node"`
	Incarnation Incarnation       `json:"incarnation"`
	Cluster     string            `json:"cluster,omitempty"` // the cluster id in hex; "" while there is none
	Founders    []Founder         `json:"founders,omitempty"`
	// Features is set on a founder: what the cluster starts with.
	Features blockstore.Features `json:"features,omitempty"`
	// Lives says that the directory may hold acknowledged entries or votes, so it must not run without its stores.
	Lives bool `json:"lives,omitempty"`
	// Recovered is set if the node continued alone after the loss of a majority. Only then is version 2 written.
	Recovered *Recovery `json:"recovered,omitempty"`
}

// ClusterID returns the decoded cluster id, or false if there is no valid one.
func (id *Record) ClusterID() (mux.ClusterID, bool) {
	b, err := hex.DecodeString(id.Cluster)
	if err != nil || len(b) != len(mux.ClusterID{}) {
		return mux.ClusterID{}, false
	}
	return mux.ClusterID(b), true
}

// ServerID returns the node's Raft id.
func (id *Record) ServerID() raft.ServerID { return ServerID(id.Node, id.Incarnation) }

func encodeRecord(id *Record) ([]byte, error) {
	version := 1
	if id.Recovered != nil {
		version = 2
	}
	return jsonfile.Encode(recordMagic, version, id)
}

// decodeRecord fails with KindForeign, KindTooNew or KindCorrupt.
func decodeRecord(b []byte) (*Record, error) {
	id := new(Record)
	if err := jsonfile.Decode(b, recordMagic, recordVersion, id); err != nil {
		return nil, err
	}
	if _, ok := id.ClusterID(); id.Cluster != "" && !ok {
		return nil, errors.New(errors.KindCorrupt, "cluster id %q is not 32 hex digits", id.Cluster)
	}
	return id, nil
}

// Load reads the identity of dir, and creates one if there is none. Another node's directory is KindForeign.
func Load(dir string, node blockstore.NodeID) (*Record, error) {
	id, err := Read(dir)
	if errors.Is(err, errors.KindNotExist) {
		var raw [8]byte
		_, _ = rand.Read(raw[:]) // never fails
		id := &Record{Node: node, Incarnation: Incarnation(binary.BigEndian.Uint64(raw[:]))}
		return id, Save(dir, id)
	}
	if err != nil {
		return nil, err
	}
	if id.Node != node {
		return nil, errors.New(errors.KindForeign, "data directory %s belongs to node %q, not %q: start with that id, "+
			"or with another directory", dir, id.Node, node)
	}
	return id, nil
}

// Save replaces the identity file durably.
func Save(dir string, id *Record) error {
	b, err := encodeRecord(id)
	if err != nil {
		return err
	}
	if err := durable.WriteFile(dir, File, b); err != nil {
		return errors.New(errors.KindIO, "cannot write %s: %w", File, err)
	}
	return nil
}

// sortFounders puts the founders into the order that every node uses.
func sortFounders(fs []Founder) {
	slices.SortFunc(fs, func(a, b Founder) int { return strings.Compare(string(a.Node), string(b.Node)) })
}

// clusterOf derives the cluster id from the founders. Their incarnations are random, so no two clusters share an id.
func clusterOf(fs []Founder) mux.ClusterID {
	h := sha256.New()
	h.Write([]byte("dfs cluster 1\n"))
	for _, f := range fs {
		_, _ = fmt.Fprintf(h, "%q %q %s\n", f.Node, f.Address, f.Incarnation)
	}
	return mux.ClusterID(h.Sum(nil)[:16])
}

// Recovery describes the configuration entry with which a survivor starts a new cluster.
type Recovery struct {
	Index   uint64 `json:"index"` // of the entry
	Term    uint64 `json:"term"`
	Address string `json:"address"` // host:port of the one member
	From    string `json:"from"`    // the old cluster's id
}

// Read reads the identity of dir. A directory without one is KindNotExist.
func Read(dir string) (*Record, error) {
	path := filepath.Join(dir, File)
	b, err := hostfile.ReadSmall(path)
	if stderrors.Is(err, fs.ErrNotExist) {
		return nil, errors.New(errors.KindNotExist, "%s is not there: %s is not the data directory of a node", path, dir)
	}
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "cannot read the identity of the data directory: %w", err)
	}
	id, err := decodeRecord(b)
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "identity file %s: %w", path, err)
	}
	return id, nil
}

// Recover returns the record of a new cluster whose only member is this node, at address. The node's log ends at
// lastIndex, and lastTerm is the highest term that it knows.
func (id *Record) Recover(address string, lastIndex, lastTerm uint64) *Record {
	var cluster mux.ClusterID
	_, _ = rand.Read(cluster[:]) // never fails
	next := *id
	next.Cluster, next.Founders = hex.EncodeToString(cluster[:]), nil
	next.Recovered = &Recovery{Index: lastIndex + 1, Term: lastTerm + 1, Address: address, From: id.Cluster}
	if before := id.Recovered; before != nil && lastIndex < before.Index {
		next.Recovered.From = before.From // the cluster of that recovery never ran
	}
	return &next
}
