// Package monitoring tests what an operator sees: the warnings of dfs status during incidents, the HTTP port of nodes
// and mounts, and the shipped alert rules.
package monitoring
