// Package internal has what lies below all other directories. It has no code of its own:
//
//	client  a machine's configuration and enrolment, and the connection of a client that has no file server
//	net     TCP and TLS, a node's one port, and finding the leader
//	auth    certificates, tokens, accounts, public links, encryption keys, and the role that each RPC needs
//	wire    the protobuf messages and services
//	space   the rules of free space
//	vocab   small types that several layers share
//	base    general helpers, such as errors, parsing of sizes, and durable files
package internal
