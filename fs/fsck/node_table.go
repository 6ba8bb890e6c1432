package fsck

import "sort"

const nodesPerPage = 1024

// nodeTable holds the nodes, ascending by inode number. It grows by pages, because the growth of a single slice would
// hold two copies at a time, and leave garbage of four times its size.
type nodeTable struct {
	pages []*[nodesPerPage]node
	count int
}

func (t *nodeTable) at(i int) *node { return &t.pages[i/nodesPerPage][i%nodesPerPage] }

// add appends a node whose inode number is above all others.
func (t *nodeTable) add(n node) {
	if t.count%nodesPerPage == 0 {
		t.pages = append(t.pages, new([nodesPerPage]node))
	}
	*t.at(t.count) = n
	t.count++
}

// find returns nil if the table lacks the inode.
func (t *nodeTable) find(ino uint64) *node {
	i := sort.Search(t.count, func(i int) bool { return t.at(i).ino >= ino })
	if i == t.count || t.at(i).ino != ino {
		return nil
	}
	return t.at(i)
}

func (t *nodeTable) all(yield func(*node) bool) {
	for i := range t.count {
		if !yield(t.at(i)) {
			return
		}
	}
}
