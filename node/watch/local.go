package watch

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"time"

	"dfs/internal/auth/vault"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/node/observe/notify"
)

// localState is a node's own file, by target id. It repeats the targets, because a node that restarts without a
// majority has only the catalog of its last checkpoint.
type localState map[string]localTarget

type localTarget struct {
	Settings notify.Settings `json:"settings"`
	Alone    sendLog         `json:"alone"`
	Cluster  string          `json:"cluster,omitempty"` // only for the alarm
}

const (
	localMagic   = "dfs-notify"
	localVersion = 1
)

func (s localState) encode() ([]byte, error) { return jsonfile.Encode(localMagic, localVersion, s) }

func decodeLocal(content []byte) (state localState, _ error) {
	if err := jsonfile.Decode(content, localMagic, localVersion, &state); err != nil {
		return nil, err
	}
	return state, nil
}

func (n *notifier) loadLocal() {
	content, err := os.ReadFile(n.File)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var state localState
	if err == nil {
		state, err = decodeLocal(content)
	}
	if err != nil {
		n.Log.Warn("ignoring this node's record of notifications", "file", n.File, "error", err)
	}
	for id, t := range state {
		n.channels[id] = &channel{id: id, settings: t.Settings, alone: tracker{sendLog: t.Alone}, lastAlone: time.Now()}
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
		t := localTarget{Settings: c.settings, Alone: c.alone.sendLog}
		if n.savesNoPassword && t.Settings.HasPassword() {
			t.Settings.URL = ""
		}
		state[id] = t
	}
	content, err := state.encode()
	if err == nil && !bytes.Equal(content, n.saved) {
		err = vault.Files{}.Replace(n.File, content)
	}
	if err != nil {
		n.Log.Warn("cannot save this node's record of notifications", "error", err)
		return
	}
	n.saved = content
}
