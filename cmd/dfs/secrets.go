package main

import (
	"os"
	"slices"
	"strings"
	"unsafe"

	"dfs/internal/auth/token"
)

// hideSecretArguments overwrites tokens and the URLs of notifications in the command line that ps shows to every user.
// The strings of os.Args lie in that very memory, so they are replaced by copies.
func hideSecretArguments() {
	hasSecretURL := slices.ContainsFunc(os.Args, func(arg string) bool {
		return arg == "notify" || strings.HasPrefix(arg, "--notify")
	})
	for i, arg := range os.Args {
		if token.Redact(arg) != arg || hasSecretURL && strings.Contains(arg, "://") {
			os.Args[i] = strings.Clone(arg)
			copy(unsafe.Slice(unsafe.StringData(arg), len(arg)), strings.Repeat("*", len(arg)))
		}
	}
}
