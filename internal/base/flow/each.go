package flow

import "context"

// Each returns the start of a Pipeline over a list.
func Each[T any](items []T) func(context.Context, func(T) error) error {
	return func(_ context.Context, emit func(T) error) error {
		for _, item := range items {
			if err := emit(item); err != nil {
				return err
			}
		}
		return nil
	}
}
