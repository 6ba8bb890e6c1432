// Package linkcheck finds out what passes from this machine to a node: everything, only open connections, only small
// packets, or nothing. Nodes, dfs status and mounts use the same check.
//
// A probe opens a new connection, and has one packet of the interface's full size echoed. If that does not end soon,
// the probe compares it with something that differs in one respect:
//
//   - If no connection opens: do this process's open connections still receive data from that machine (connect.go)?
//   - If the echo does not return: does the same exchange work in small packets, again and again (probe.go)?
//
// A slow or lossy link, or a busy node, affects both sides of a comparison. The outcome is then Passes or Unknown.
//
// Nothing runs in the background. A node probes when it is asked, and only the nodes of its own cluster.
package linkcheck

// Outcome is what a probe has found.
type Outcome string

// The outcomes. Nodes send these values.
const (
	Unknown      Outcome = ""
	Passes       Outcome = "passes"
	Refused      Outcome = "refused"       // the machine replies that nothing listens on the port
	Silent       Outcome = "silent"        // nothing comes back, as from a machine that is off
	Blocked      Outcome = "blocked"       // new connections fail, while open ones work
	LargePackets Outcome = "large_packets" // are lost, while small ones pass
)

// FailsToConnect reports whether no connection has opened.
func (o Outcome) FailsToConnect() bool { return o == Refused || o == Silent || o == Blocked }

// ThisMachine is the From of a link that a client has probed itself.
const ThisMachine = ""

// Peer is a node at the address that it advertises.
type Peer struct {
	Node, Address string
	Storage       bool
}

// Link is the result of one probe.
type Link struct {
	From    string // a node's id, or ThisMachine
	To      Peer
	Outcome Outcome
	IsLocal bool // To has turned out to run on the same machine

	// These are set with LargePackets.
	Interface    string // of From
	MTU          int    // of Interface
	PassingBytes int    // the largest of the usual MTUs that works
}
