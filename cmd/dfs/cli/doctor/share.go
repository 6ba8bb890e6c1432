package doctor

import (
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/host/household"
)

// checkShare judges the service of dfs share enable. h is nil on a machine without it.
func checkShare(c check, h *household.Health, now time.Time) {
	if h == nil {
		return
	}
	switch unit := household.Service.Unit(); {
	case h.Refusal != nil:
		c.add(Problem, "the login of "+unit+" does not work: "+h.Refusal.Error(), "run dfs share enable, which replaces it")
	case !h.Serving:
		c.add(Problem, unit+" is enabled, but does not run", "read journalctl -u "+unit+", and run dfs share enable")
	default:
		c.ok("%s runs", unit)
	}
	if h.Copied != nil {
		judgeDates(c, "the share's certificate for HTTPS", h.Copied, now, "renew it, and run dfs share enable to copy it")
	}
}

// checkSharedQuota warns of the folder in which an account can write without a limit.
func checkSharedQuota(c check, s *admin.Status) {
	hasAccounts := s.Leader != nil && s.Leader.ActiveFeatures.Has(blockstore.FeatureAccounts)
	if command := household.LimitShared(s.Quotas); hasAccounts && command != "" {
		c.add(Warning, household.UnlimitedShared, command)
	}
}
