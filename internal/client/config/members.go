package config

import (
	"path/filepath"
	"slices"
	"strings"

	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/parse"
)

// membersFile caches the members' addresses, so that a configuration outlives the nodes that its settings name.
const membersFile = "members"

// Addresses returns every known address of the cluster: the own node's, the members' as last seen, and the settings'.
func (c *Config) Addresses() []string {
	return distinct(c.ownAddress(), c.rememberedMembers(), c.Cluster)
}

// distinct joins lists of addresses and leaves out the repeated ones.
func distinct(lists ...[]string) []string {
	var addrs []string
	for _, addr := range slices.Concat(lists...) {
		if !containsAddress(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// Owns reports whether one of addrs is a known address of the cluster. It asks no name server.
func (c *Config) Owns(addrs []string) bool {
	known := c.Addresses()
	return slices.ContainsFunc(addrs, func(addr string) bool { return containsAddress(known, addr) })
}

func containsAddress(list []string, addr string) bool {
	return slices.ContainsFunc(list, func(a string) bool { return parse.SameAddress(a, addr) })
}

// ownAddress returns the address of the machine's node, if that is a member.
func (c *Config) ownAddress() []string {
	if c.IsStorage() {
		return nil
	}
	for _, key := range []string{"advertise", "listen"} {
		if addr, err := parse.Address(c.ServerValue(key)); err == nil {
			return []string{addr}
		}
	}
	return nil
}

// FormerAddresses returns the members' addresses as this machine has last seen them, if its own member has another
// address by now. Otherwise it returns nil.
func (c *Config) FormerAddresses() []string {
	own, members := c.ownAddress(), c.rememberedMembers()
	if len(own) == 0 || containsAddress(members, own[0]) {
		return nil
	}
	return members
}

// IsLoneMember reports whether this machine's node is the only member, as far as the machine has last seen.
func (c *Config) IsLoneMember() bool {
	members := c.rememberedMembers()
	if members == nil {
		members = c.Addresses()
	}
	return c.IsNode() && !c.IsStorage() && len(members) == 1
}

// rememberedMembers reads the cache. A missing or damaged one counts as empty.
func (c *Config) rememberedMembers() []string {
	text, err := readFile(filepath.Join(c.CredentialsDir(), membersFile))
	if err != nil {
		return nil
	}
	addrs, _ := parse.Addresses(string(text)) // nil after an error
	return addrs
}

// RememberMembers replaces the cached addresses, if they differ from addrs. Several processes may call it at once.
func (c *Config) RememberMembers(addrs []string) error {
	addrs = slices.Sorted(slices.Values(addrs))
	if len(addrs) == 0 || slices.Equal(addrs, c.rememberedMembers()) {
		return nil
	}
	return durable.WriteShared(filepath.Join(c.CredentialsDir(), membersFile), []byte(strings.Join(addrs, "\n")+"\n"))
}
