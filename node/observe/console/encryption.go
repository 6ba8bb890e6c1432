package console

import (
	"cmp"

	"dfs/admin"
)

type encryptionView struct {
	Mode        string          `json:"mode"`
	Recovery    string          `json:"recovery"`
	Directories []directoryView `json:"directories"`
	Notes       []admin.Warning `json:"notes"`
	Unlocks     []admin.Unlock  `json:"unlocks"`
}

// directoryView has no path, so both roles may see it.
type directoryView struct {
	Node    string `json:"node"`
	Disk    string `json:"disk"`
	State   string `json:"state"`
	Openers string `json:"openers"`
}

// encryption returns nil for a cluster without encryption.
func (v viewer) encryption(e *admin.Encryption) *encryptionView {
	if e == nil {
		return nil
	}
	view := &encryptionView{Mode: e.Mode, Recovery: e.Recovery, Notes: v.warnings(e.Notes), Unlocks: e.Unlocks}
	for _, d := range e.Directories {
		view.Directories = append(view.Directories,
			directoryView{Node: cmp.Or(d.Node, d.Address), Disk: d.Disk, State: d.StateText(), Openers: e.Openers(d)})
	}
	return view
}
