package harness

import (
	"os"

	"dfs/internal/client/config"
)

// IgnoreMachineConfig keeps this process and its children from using the configuration, the cluster or the logind of the
// person who runs the tests. Main calls it.
func IgnoreMachineConfig() {
	_ = os.Setenv(config.Variable, config.None) // fails only for an invalid name
	_ = os.Unsetenv("DFS_CLUSTER")
	_ = os.Setenv("DBUS_SYSTEM_BUS_ADDRESS", "none:")
}
