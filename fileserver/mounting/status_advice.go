package mounting

import (
	"strings"

	"dfs/internal/auth/pki"
	"dfs/internal/base/escape"
	"dfs/internal/client/config"
)

// statusAdvice returns the command that shows the target's status, for use in a message.
func statusAdvice(t *config.Target) string {
	command := "dfs status " + strings.Join(t.Addrs, ",")
	switch {
	case t.Config == nil:
	case t.Credentials.Identity().Role == pki.RoleClient:
		return "on a node: dfs status"
	case t.Config.Explicit:
		command += " --config " + escape.ShellWord(t.Config.Dir)
	}
	return command
}
