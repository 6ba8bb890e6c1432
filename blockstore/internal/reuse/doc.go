// Package reuse keeps a catch-up from fetching the blocks that the copying replica already has.
//
//  1. The copier reads all its versions of a chunk's blocks into Blocks, and sends their Digests.
//  2. The source reads its layers, and replaces each block that has one of these digests by a reference (Serve).
//  3. The copier rebuilds each layer, and checks it against the source's checksum (Blocks.Rebuild).
//
// A rebuilt layer equals the source's byte for byte. Blocks are matched by content alone, so nothing is assumed about
// the copier's layers. They may be rotten, torn, folded in another way, or left by an interrupted copy.
//
// The package stores nothing and takes no locks.
package reuse
