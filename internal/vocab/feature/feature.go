// Package feature says what an activation means: which releases it shuts out, and which features come with it.
//
// A release that lacks an active feature is shut out: the cluster refuses its nodes and full mounts. Its thin clients
// keep working. The leader activates features with upgrade.Activator.
package feature

import "dfs/blockstore"

// Row describes one feature.
type Row struct {
	Feature blockstore.Features
	// ShutsOut is the last release without the feature.
	ShutsOut string
	// Purpose completes a message such as "the node is too old for ...".
	Purpose string
	// OnStorageNodes says that the storage nodes need the feature too, besides the members and the sessions.
	OnStorageNodes bool
	// Implies is activated with the feature. No node or session is checked for it, so it must shut out no
	// further release.
	Implies blockstore.Features
}

// table has a row for each feature, from the oldest to the newest.
var table = []Row{
	{Feature: blockstore.FeatureCatalog, ShutsOut: "0.1", Purpose: "the catalog"},
	{Feature: blockstore.FeatureSnapshots, ShutsOut: "0.1", Purpose: "snapshots"},
	{Feature: blockstore.FeaturePool, ShutsOut: "0.2", Purpose: "the pool"},
	{Feature: blockstore.FeatureQuotas, ShutsOut: "0.2", Purpose: "quotas"},
	{Feature: blockstore.FeatureParity, ShutsOut: "0.3", Purpose: "parity", OnStorageNodes: true},
	{Feature: blockstore.FeatureAccounts, ShutsOut: "0.3", Purpose: "accounts"},
	{Feature: blockstore.FeatureEncryption, ShutsOut: "0.4", Purpose: "encryption", OnStorageNodes: true},
	{Feature: blockstore.FeatureRevival, ShutsOut: "0.6", Purpose: "revival"},
	{Feature: blockstore.FeatureOneBox, ShutsOut: "0.6", Purpose: "a pool across disks", OnStorageNodes: true,
		Implies: blockstore.FeatureRevival}, // so a restore on a lone box needs no room for copies
}

// Of describes a set of features as one. ShutsOut and Purpose are those of the newest, and empty for an empty set.
func Of(set blockstore.Features) Row {
	sum := Row{Feature: set}
	for _, row := range table {
		if set.Has(row.Feature) {
			sum.ShutsOut, sum.Purpose = row.ShutsOut, row.Purpose
			sum.OnStorageNodes = sum.OnStorageNodes || row.OnStorageNodes
			sum.Implies |= row.Implies
		}
	}
	return sum
}

// ShutOut names the releases that a set of features shuts out, as in "releases up to 0.6", or "no release".
func ShutOut(set blockstore.Features) string {
	if last := Of(set).ShutsOut; last != "" {
		return "releases up to " + last
	}
	return "no release"
}
