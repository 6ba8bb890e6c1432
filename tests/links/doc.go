// Package links runs dfs over links that are slow or only half work, and on addresses that change.
//
// It puts mounts and followers behind slow links, and gives each box a firewall or a wrong MTU. It then follows the advice
// of dfs status.
package links
