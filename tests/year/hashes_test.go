package year

import (
	"fmt"
	"hash/maphash"
	"io/fs"
	"os"
)

var hashSeed = maphash.MakeSeed()

// hashOf has 64 bits, which is enough against damage. The test hashes about 5 GiB, so SHA-256 would be slow.
func hashOf(data []byte) string { return fmt.Sprint(maphash.Bytes(hashSeed, data)) }

// hashes reads every regular file below root.
func (s *site) hashes(root string) tree {
	dir, hashes := os.DirFS(root), tree{}
	must(s.t, fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		data, err := fs.ReadFile(dir, name)
		hashes[name] = hashOf(data)
		return err
	}))
	return hashes
}
