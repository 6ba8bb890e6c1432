// Package links runs dfs over links that are slow or only half work, and on addresses that change.
package links
