// Package recipes runs the recipes of docs/guides/other-servers.md, disks.md and moving.md with real servers and clients.
// The files in packaging/examples run unchanged, in network and mount namespaces that belong to the tests.
package recipes
