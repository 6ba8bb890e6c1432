package household

import (
	"fmt"
	"path"

	"dfs/internal/auth/account"
	"dfs/internal/vocab/quota"
)

// UnlimitedShared says what is wrong when LimitShared returns a command.
const UnlimitedShared = account.Root + "/" + account.Shared +
	" has no quota, so an account can fill the cluster in spite of its own"

// LimitShared returns the command that gives the shared folder as much room as the largest home has. It returns "" if
// that folder has a size already, or if no home has one.
func LimitShared(quotas []quota.Report) string {
	shared := account.Home(account.Shared)
	var largest uint64
	for _, q := range quotas {
		switch {
		case q.Path == shared && q.LimitBytes > 0:
			return ""
		case path.Dir(q.Path) == account.Root:
			largest = max(largest, q.LimitBytes)
		}
	}
	const mib, gib = 1 << 20, 1 << 30
	switch {
	case largest == 0:
		return ""
	case largest%gib == 0:
		return fmt.Sprintf("dfs quota set %s --size %dG", shared, largest/gib)
	}
	return fmt.Sprintf("dfs quota set %s --size %dM", shared, (largest+mib-1)/mib)
}
