package harness

// UseBinary selects the dfs binary for the nodes, mounts and commands that start from now on. Running processes keep
// theirs, so one cluster can mix builds. Call it from Options.Prepare to select the binary of the first start.
func (c *Cluster) UseBinary(path string) { c.bin = path }
