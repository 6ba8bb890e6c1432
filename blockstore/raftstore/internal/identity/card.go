package identity

import (
	"context"
	"encoding/json"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/version"
	"dfs/internal/net/mux"
)

// Card is a node's reply to a probe. It needs neither raft nor a cluster.
type Card struct {
	Node        blockstore.NodeID `json:"node"`
	Address     string            `json:"address"`
	Incarnation Incarnation       `json:"incarnation"`
	Cluster     string            `json:"cluster,omitempty"` // in hex; "" while the node has none
	// List is the hash of the bootstrap list of a node that waits to found a cluster.
	List string `json:"list,omitempty"`
	// Founders is set by a founder, unless the list is too long for a card.
	Founders []Founder `json:"founders,omitempty"`
	// Version and Features describe the node's binary.
	Version  string              `json:"version,omitempty"`
	Features blockstore.Features `json:"features,omitempty"`
	// AvoidsLeading is the owner's setting avoid-leading.
	AvoidsLeading bool `json:"avoids_leading,omitempty"`
	// LedRecently says that the node has lost the leadership within recentLead, and has not restarted since. The cause,
	// such as a bad link or dfs node stepdown, may still hold.
	LedRecently bool `json:"led_recently,omitempty"`
}

const recentLead = 5 * time.Minute

// NoteLed records that this node's leadership has just ended.
func (d *Discovery) NoteLed() { d.ledUntil.Store(new(time.Now())) }

// Card returns this node's encoded card, for mux.Mux.SetCard.
func (d *Discovery) Card() []byte {
	r := d.Self.Record()
	c := Card{Node: r.Node, Address: d.Advertise, Incarnation: r.Incarnation, Cluster: r.Cluster, Founders: r.Founders,
		Version: version.Current(), Features: blockstore.AnnouncedFeatures()}
	if c.Cluster == "" && len(d.Bootstrap) > 0 {
		c.List = listSum(d.Bootstrap)
	}
	c.AvoidsLeading = d.AvoidsLeading
	if until := d.ledUntil.Load(); until != nil {
		c.LedRecently = time.Since(*until) < recentLead
	}
	b, err := json.Marshal(c)
	if len(b) > mux.CardBytesMax {
		c.Founders = nil
		b, err = json.Marshal(c)
	}
	if err != nil {
		d.Log.Error("cannot make the card that tells others of this node", "err", err)
	}
	return b
}

// Probe fetches the card of the node at addr.
func (d *Discovery) Probe(ctx context.Context, addr string) (*Card, error) {
	b, err := mux.Probe(ctx, d.Dial, addr)
	if err != nil {
		return nil, err
	}
	c := new(Card)
	if err := json.Unmarshal(b, c); err != nil || !ValidID(c.Node) {
		return nil, errors.New(errors.KindCorrupt, "node %s says of itself what this one cannot read: %q", addr, b)
	}
	return c, nil
}
