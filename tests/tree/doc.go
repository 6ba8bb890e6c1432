// Package tree tests what a mount shows: subdirectories, the subtrees of client certificates, and snapshots.
package tree
