// Package keepopen lets a mount ask that a lookup keeps its file open, so that the file outlives its name.
//
// The request travels in the context, and has two effects:
//
//   - A thin client's Lookup has the node open the file in the same round trip. Other lookups ignore the request.
//   - A file server's Open accepts a symbolic link.
package keepopen

import "context"

// Keeper takes over a file that a lookup has opened, before that lookup returns. It must call release once, later.
type Keeper func(release func())

type key struct{}

// With returns ctx with the request. A caller that only uses Open may pass nil.
func With(ctx context.Context, keeper Keeper) context.Context {
	return context.WithValue(ctx, key{}, keeper)
}

// IsAsked reports whether ctx has the request.
func IsAsked(ctx context.Context) bool { return ctx.Value(key{}) != nil }

// KeeperOf returns the Keeper of ctx, or nil.
func KeeperOf(ctx context.Context) Keeper {
	keeper, _ := ctx.Value(key{}).(Keeper)
	return keeper
}
