package quota

import (
	"os"
	"syscall"
)

// strandedCharge removes the name by which a file with two names is charged.
func (s site) strandedCharge() {
	s.want(nil, write(s.m, "kept/f", 3*mib))
	s.want(nil, os.Mkdir(s.m.Path("emptied"), 0o755))
	s.want(nil, os.Link(s.m.Path("kept/f"), s.m.Path("emptied/f")))
	for _, dir := range []string{"/kept", "/emptied"} {
		s.limit(dir, "--size", "4M")
		s.exact(dir)
	}
	s.dfs(0, " 0 problems", "fsck")

	s.want(nil, os.Remove(s.m.Path("emptied/f")))
	root, err := os.Open(s.m.Dir)
	s.want(nil, err)
	s.want(nil, root.Sync())
	s.want(nil, root.Close())
	s.dfs(1, "/kept/f.*none of its names", "fsck")
	s.dfs(0, "charged inode", "fsck", "--repair")
	s.exact("/kept")
	s.exact("/emptied")
	s.want(syscall.EDQUOT, write(s.m, "kept/more", 2*mib))
	s.want(nil, write(s.m, "emptied/more", 2*mib))
}
