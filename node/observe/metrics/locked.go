package metrics

import "errors"

// LockedNode is the reading of a member that waits for the key of its store.
type LockedNode struct {
	ID string
}

// Alive returns nil, because a restart does not unlock a store.
func (LockedNode) Alive() error { return nil }

// Ready names the state and the next step.
func (LockedNode) Ready() error {
	return errors.New("the node's store is locked; start the other members, or run dfs unlock there")
}

func (n LockedNode) export(out sink) {
	out.with("node", n.ID).gauge("node_info", "The id of the node.", 1)
	out.flag("node_ready", "Whether /readyz succeeds.", false)
	out.flag("node_locked", "1 while the node waits for the key of its store, and otherwise absent.", true)
}
