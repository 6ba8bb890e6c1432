package systemd

import (
	"dfs/internal/base/hostfile"
)

// shutdownFile is made by dfs-shutdown.service. The node cannot ask systemd, because D-Bus may stop before it does.
const shutdownFile = "/run/dfs-shutdown"

// NodeMachineShutsDown reports whether the machine of the node's unit has begun a shutdown or a reboot.
func NodeMachineShutsDown() bool { return hostfile.Exists(shutdownFile) }
