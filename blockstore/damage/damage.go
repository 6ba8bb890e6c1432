// Package damage lets a reader of the block store hear of a block that no replica has intact. Other reads of such a
// block retry until their contexts end.
package damage

import "context"

type key struct{}

// Report returns a context in which a read fails with KindCorrupt once every member has found its own copy damaged.
func Report(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// Reported tells whether ctx comes from Report.
func Reported(ctx context.Context) bool { return ctx.Value(key{}) != nil }
