package wizard

import "dfs/host/updatedb"

// planUpdatedb spares only a box that is not encrypted, because a client cannot tell.
func (w *wizard) planUpdatedb(p *plan) {
	remedy := updatedb.Remedy(w.updatedbFile)
	isPlainBox := w.isBox() && w.knowsCluster() && !w.isEncrypted()
	if remedy == nil || w.mountDir() == "" || isPlainBox {
		return
	}
	p.add(step{title: "Keep updatedb out of dfs, so that locate puts no file's name on the system disk.",
		commands: []command{shell(remedy...), shell("sync", "--file-system", w.updatedbFile)}})
}
