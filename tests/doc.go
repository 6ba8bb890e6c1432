// Package tests has the suites that run dfs as a whole, one in each directory. CONTRIBUTING.md says which to run after a
// change. A unit test lies beside its code. Three directories are no suites:
//
//	harness  starts real nodes, mounts and shares for the suites
//	support  fakes, simulated disks and helpers for all tests
//	tools    the runner behind make test, and the checks of the source tree
package tests
