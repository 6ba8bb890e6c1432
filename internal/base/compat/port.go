package compat

// Port gives dfs methods of an exported type that are no part of that type's API. Those methods belong to an unexported
// type T, and the exported type embeds a Port[T] under an unexported alias. Other programs cannot import Inside.
// This is how a share dials with Options:
//
//	files, err := compat.Inside(new(posixclient.Client)).Dial(ctx, target, ids, options)
type Port[T any] struct{ value T }

// NewPort returns the port to value. If the zero T will do, so will the zero Port.
func NewPort[T any](value T) Port[T] { return Port[T]{value} }

func (p Port[T]) inside() T { return p.value }

// Outside is a value that embeds a Port[T].
type Outside[T any] interface{ inside() T }

// Inside returns the T of a value that embeds a Port[T].
func Inside[T any](outside Outside[T]) T { return outside.inside() }

func (p *Port[T]) set(value T) { p.value = value }

// SetInside replaces the T of a value that embeds a Port[T].
func SetInside[T any](outside interface{ set(T) }, value T) { outside.set(value) }
