// Package compat serves the files named compat.go, which adapt a released interface to all that a layer calls.
package compat

// Or returns v if it implements the interface T, and otherwise fallback.
func Or[T any](v any, fallback T) T {
	if t, ok := v.(T); ok {
		return t
	}
	return fallback
}
