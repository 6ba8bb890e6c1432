package lockstate

// The metadata of an Attach call in which a thin client describes itself. All are optional.
const (
	ThinNameKey    = "dfs-name-bin"
	ThinVersionKey = "dfs-version-bin"
	// ThinLabelKey has a random text, which the client repeats in the calls on its bulk connection.
	ThinLabelKey = "dfs-label"
)

// ThinClient is a thin mount, a file command or a program that is attached to a node's file service.
type ThinClient struct {
	ID      uint64 `json:"id"` // random; a client that reconnects gets a new one
	Node    string `json:"node"`
	Name    string `json:"name"`    // as MountName makes it, or the client's address
	Version string `json:"version"` // empty if the client is too old to announce one
	Usage   Usage  `json:"usage"`   // as the node has measured it since the client attached
}

// FileServiceName is the name of the session with which a node serves its thin clients.
func FileServiceName(node string) string { return "file service of node " + node }
