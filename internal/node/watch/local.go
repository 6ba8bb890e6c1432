package watch

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"time"

	"dfs/internal/base/hostfile/durable"
	"dfs/internal/observe/notify"
)

// localState is a node's own file, by target id. It repeats the targets, because a node that restarts without a
// majority has only the catalog of its last checkpoint.
type localState map[string]localTarget

type localTarget struct {
	Settings notify.Settings `json:"settings"`
	Alone    ledger          `json:"alone"`
}

func (n *notifier) loadLocal() {
	content, err := os.ReadFile(n.File)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var state localState
	if err == nil {
		state, err = localDocument.decode(content)
	}
	if err != nil {
		n.Log.Warn("ignoring this node's record of notifications", "file", n.File, "error", err)
	}
	for id, t := range state {
		n.channels[id] = &channel{id: id, settings: t.Settings, alone: tracker{ledger: t.Alone}, lastAlone: time.Now()}
	}
	n.saved = content
}

// saveLocal writes the file if it has changed. A node that never had a target has no file.
func (n *notifier) saveLocal() {
	if len(n.channels) == 0 && n.saved == nil {
		return
	}
	state := localState{}
	for id, c := range n.channels {
		state[id] = localTarget{c.settings, c.alone.ledger}
	}
	content, err := localDocument.encode(state)
	if err == nil && !bytes.Equal(content, n.saved) {
		err = durable.Replace(n.File, content, 0o600)
	}
	if err != nil {
		n.Log.Warn("cannot save this node's record of notifications", "error", err)
		return
	}
	n.saved = content
}
