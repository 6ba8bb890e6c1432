// Package quota tests directory quotas with real processes and mounts. It holds tests only.
package quota
