// Package poolrpc carries the pool's data between writers, readers and nodes.
package poolrpc
