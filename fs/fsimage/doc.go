// Package fsimage reads stored files from their blocks, without locks or a file server. The blocks are those of a
// snapshot, a backup, a stopped node's store, or a running replica.
//
// # Contract
//
// An Image trusts no block. Damage gives KindCorrupt. Child checks a name against its inode, and refuses one such as
// "../x". Resolve uses it for each name, and Walk for each directory, so neither can loop. A visitor of Walk must call
// Child before it makes a file from a name. An Image keeps no state, and is as safe for concurrent use as its source.
//
// The caller chooses what damage does. List ends at a damaged block, and ListPastDamage skips that block. Walk and
// Xattrs report the damaged name, and go on. TestEachUserAtEachKindOfDamage shows what each command makes of that.
//
// A running replica changes between two reads, so a name may disagree with its inode although nothing is damaged. Its
// readers use Inode and Dir, which do not compare the two.
//
// The packages below build on an Image:
//
//	logical   shows a snapshot as if the cluster had no pool
//	diff      lists the paths that differ between two snapshots
//	zeroed    keeps the list of the files in which a repair has put zeros
package fsimage
