package version

// Optional selects the features that shut out older versions, and that dfs upgrade finish activates only on request.
type Optional struct {
	Revival bool // blockstore.FeatureRevival
}
