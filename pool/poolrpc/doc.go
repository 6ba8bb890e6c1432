// Package poolrpc carries the pool's data between writers, readers and nodes.
//
// # Contract
//
// Data travels on pool connections to the node's port, apart from gRPC. A request names a disk by its random id, so a
// node of another cluster can only refuse the request. Replies have the order of the requests. A Put may follow a Put
// that has no reply yet, and so may a far client's sequential reads each other (pipeline.go). Every other request has
// the connection to itself. A failure of a Put ends the connection.
//
// A Put passes along a chain of copies. Each node verifies a slot, forwards it and writes it. A node takes the next
// address from its own table. It replies once its own disk and the rest of the chain have synced.
// Meanwhile it receives the next Put. So a writer is one TCP stream on each link of the chain (pipe.go).
//
// With parity, the writer sends whole slots to one node of the layout, and takes another node for each 2 MiB. That node
// verifies the slots, cuts them into shards, and puts each other shard to its node (served_stripe.go). A reader gets
// rows of the data shards in parallel, and decodes what it cannot get (gather.go).
//
// Several disks of a layout may be on one node. That node then puts to itself, on a connection for each disk.
// If it has them all, the writer does not divide a Put.
//
// A node sends a heartbeat while it works on a request. So each party judges only its neighbour: a caller gives up on a
// node that is silent on all connections, and a node gives up on a disk that completes nothing. A slow link is neither.
//
// # Format
//
// The caller begins with "DFSD" and a version byte. All else is frames, whose bodies are uvarints:
//
//	frame     CRC32C of the rest u32 | length of the body u32 | type u8 | body      (little-endian)
//
//	put       request, then a slot frame for each slot   →  heartbeat, then done or failure
//	stripe    the same, for a layout with parity
//	put       request with a shard, then a rows frame for each slot
//	get rows  request, whose masks have rows             →  rows or a failure for each wanted slot
//	get       request                                    →  a slot or a failure for each wanted slot
//	summary   request                                    →  list or failure
//	damaged   request                                       (no reply)
//
//	request   disk | segment | patience in ms | background | index | slots | n × next disk | n × (slot | mask)
//	          | shard, unless that is whole
//	slot      slot | inode | piece | mask | a checksum u32 for each block; the blocks follow the frame
//	rows      slot | rows; then, unless the head is unreadable: inode | piece | mask | a checksum u32 for each block,
//	          and for each stored row of parity; the rows follow the frame
//	done      the longest disk time of this and the later copies, in ms
//	list      n × (slot | inode | piece | mask)
//	failure   disk | error kind | text
package poolrpc
