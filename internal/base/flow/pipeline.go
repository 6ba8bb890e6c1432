// Package flow has what long transfers share: an ordered pipeline, Bounded calls and progress reports.
package flow

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"
)

// framesInFlight bounds the frames between a pipeline's two ends. Each takes 1 to 3 MiB.
const framesInFlight = 12

// clusterWait bounds each call to the cluster, which would otherwise retry for ever.
const clusterWait = time.Minute

// Bounded runs one call to the cluster.
func Bounded(ctx context.Context, call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, clusterWait)
	defer cancel()
	return call(ctx)
}

// Fetch is Bounded for a call with a result.
func Fetch[T any](ctx context.Context, call func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, clusterWait)
	defer cancel()
	return call(ctx)
}

// Pipeline runs work on several items at once, and passes the results to consume in the order of their production.
// The first error ends it.
func Pipeline[In, Out any](ctx context.Context,
	produce func(ctx context.Context, emit func(In) error) error,
	work func(context.Context, In) (Out, error),
	consume func(context.Context, Out) error,
) error {
	g, ctx := errgroup.WithContext(ctx)
	results := make(chan chan Out, framesInFlight)
	g.Go(func() error {
		defer close(results)
		return produce(ctx, func(in In) error {
			result := make(chan Out, 1)
			select {
			case results <- result:
			case <-ctx.Done():
				return ctx.Err()
			}
			g.Go(func() error {
				out, err := work(ctx, in)
				if err == nil {
					result <- out
				}
				return err
			})
			return nil
		})
	})
	g.Go(func() error {
		for result := range results {
			select {
			case out := <-result:
				if err := consume(ctx, out); err != nil {
					return err
				}
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return nil
	})
	return g.Wait()
}
