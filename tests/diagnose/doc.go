// Package diagnose tests the files .dfs/stats and .dfs/accesslog, dfs top, dfs doctor and dfs debug with real processes.
package diagnose
