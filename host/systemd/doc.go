// Package systemd connects a node to the service manager.
//
// Supervise is the running node's side: readiness, watchdog and stopping (sd_notify). AdoptNode and StartNode are the
// side of `dfs init` and `dfs join`, and Share is that of `dfs share`. The paths and names here are those of the unit
// files in packaging/systemd.
package systemd
