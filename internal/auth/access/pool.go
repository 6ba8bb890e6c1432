package access

import "dfs/internal/auth/pki"

// CheckPoolConn is Check for a pool connection, which reads and writes the contents of any file.
func CheckPoolConn(id pki.Identity) error {
	return rule{roles: []pki.Role{pki.RoleAdmin, pki.RoleMount, pki.RoleStorage}}.check(id, "a pool connection")
}
