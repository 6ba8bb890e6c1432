// Package raftnet is raft's transport.
package raftnet
