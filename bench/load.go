package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// sample is the result of one load loop.
type sample struct {
	Items   int
	Elapsed time.Duration
	// Sorted durations of the calls.
	Calls []time.Duration
	// Extra holds further counters, such as WAL bytes and commits.
	Extra map[string]float64
}

// rate returns items per second.
func (s sample) rate() float64 { return float64(s.Items) / s.Elapsed.Seconds() }

// millis returns the elapsed time in milliseconds.
func (s sample) millis() float64 { return ms(s.Elapsed) }

// add counts one timed call of n items. The caller sorts Calls afterwards.
func (s *sample) add(n int, took time.Duration) {
	s.Items, s.Elapsed, s.Calls = s.Items+n, s.Elapsed+took, append(s.Calls, took)
}

func (s sample) quantile(q float64) time.Duration {
	if len(s.Calls) == 0 {
		return 0
	}
	i := int(math.Ceil(q*float64(len(s.Calls)))) - 1
	return s.Calls[min(max(i, 0), len(s.Calls)-1)]
}

func us(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1e3 }
func ms(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1e6 }

// call is one iteration of client i. It returns the number of items processed.
type call func(ctx context.Context, i int) (int, error)

// closedLoop runs n clients that call do repeatedly for d. Each client's first call is not counted,
// because it prepares statements and on a busy machine may still be logging in. The first error
// stops the loop.
func closedLoop(ctx context.Context, n int, d time.Duration, do call) (sample, error) {
	if err := firstCalls(ctx, n, do); err != nil {
		return sample{}, err
	}
	return countedCalls(ctx, n, d, do)
}

// meteredLoop is like closedLoop but also measures the cost to the server.
func (d *database) meteredLoop(ctx context.Context, n int, length time.Duration, do call) (sample, error) {
	if err := firstCalls(ctx, n, do); err != nil {
		return sample{}, err
	}
	return d.metered(ctx, func() (sample, error) { return countedCalls(ctx, n, length, do) })
}

func firstCalls(ctx context.Context, n int, do call) error {
	group, ctx := errgroup.WithContext(ctx)
	for i := range n {
		group.Go(func() error {
			if _, err := do(ctx, i); err != nil {
				return fmt.Errorf("client %d: %w", i, err)
			}
			return nil
		})
	}
	return group.Wait()
}

func countedCalls(ctx context.Context, n int, d time.Duration, do call) (sample, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var (
		mu  sync.Mutex
		out sample
		all sync.WaitGroup
	)
	began := time.Now()
	end := began.Add(d)
	for client := range n {
		all.Go(func() {
			items, calls := 0, make([]time.Duration, 0, 1024)
			for from := began; from.Before(end) && ctx.Err() == nil; {
				k, err := do(ctx, client)
				now := time.Now()
				if err != nil {
					cancel(fmt.Errorf("client %d: %w", client, err))
					break
				}
				items += k
				calls = append(calls, now.Sub(from))
				from = now
			}
			mu.Lock()
			defer mu.Unlock()
			out.Items += items
			out.Calls = append(out.Calls, calls...)
		})
	}
	all.Wait()
	out.Elapsed = time.Since(began)
	if ctx.Err() != nil {
		return sample{}, context.Cause(ctx)
	}
	slices.Sort(out.Calls)
	return out, nil
}

// side is one of the alternatives in a comparison.
type side struct {
	name string
	run  func(ctx context.Context) (sample, error)
}

// inNewDatabase returns a side that gets a new migrated database for each repetition.
func (b *bench) inNewDatabase(name string, measure func(context.Context, *database) (sample, error)) side {
	return side{name, func(ctx context.Context) (sample, error) {
		d, err := b.server.migrated(ctx)
		if err != nil {
			return sample{}, err
		}
		defer d.close()
		return measure(ctx, d)
	}}
}

// repetitions are a side's samples, one for each repetition.
type repetitions []sample

func (t repetitions) each(f func(sample) float64) []float64 {
	out := make([]float64, len(t))
	for i, s := range t {
		out[i] = f(s)
	}
	return out
}

func (t repetitions) rates() []float64 { return t.each(sample.rate) }

// latency returns each repetition's quantile q in milliseconds.
func (t repetitions) latency(q float64) []float64 {
	return t.each(func(s sample) float64 { return ms(s.quantile(q)) })
}

func (t repetitions) extra(name string) []float64 {
	return t.each(func(s sample) float64 { return s.Extra[name] })
}

func median(all []float64) float64 {
	if len(all) == 0 {
		return math.NaN()
	}
	all = slices.Sorted(slices.Values(all))
	if n := len(all); n%2 == 0 {
		return (all[n/2-1] + all[n/2]) / 2
	}
	return all[len(all)/2]
}

// compare runs the sides alternately (A B A B …), so that other load on the machine affects them
// equally. A side that fails is dropped and its figures have no value. The zero side is skipped.
// compare returns an error only if ctx ends or its only side fails.
func (b *bench) compare(ctx context.Context, sides ...side) ([]repetitions, error) {
	out, failed := make([]repetitions, len(sides)), make([]bool, len(sides))
	for repetition := range b.opts.repetitions() {
		for i, s := range sides {
			if failed[i] || s.run == nil {
				continue
			}
			got, err := s.run(ctx)
			if err != nil {
				err = fmt.Errorf("%s: %w", s.name, err)
				if ctx.Err() != nil || len(sides) == 1 {
					return nil, err
				}
				b.note("  FAILED: %v", err)
				b.faults, failed[i], out[i] = append(b.faults, err), true, nil
				continue
			}
			out[i] = append(out[i], got)
			if got.Elapsed == 0 {
				b.note("  %-34s turn %d  %v", s.name, repetition+1, got.Extra)
				continue
			}
			b.note("  %-34s turn %d  %10.0f/s  p50 %8.3f ms  p99 %8.3f ms", s.name, repetition+1,
				got.rate(), ms(got.quantile(0.5)), ms(got.quantile(0.99)))
		}
	}
	return out, nil
}

// fastest tries each of a peer's settings once and returns the one with the highest rate. If one
// fails, it returns the zero side, because that one might have been the fastest.
func (b *bench) fastest(ctx context.Context, settings []side) side {
	if len(settings) == 1 {
		return settings[0]
	}
	var best side
	var bestRate float64
	for _, s := range settings {
		got, err := s.run(ctx)
		if err != nil {
			b.faults = append(b.faults, fmt.Errorf("%s: %w", s.name, err))
			return side{}
		}
		b.note("  %-34s trial   %10.0f/s", s.name, got.rate())
		if got.rate() > bestRate {
			best, bestRate = s, got.rate()
		}
	}
	return best
}

func wait(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

func firstOf(errs ...error) error { return cmp.Or(errs...) }

// until polls met every few milliseconds, for at most limit.
func until(ctx context.Context, limit time.Duration, what string, met func() (bool, error)) error {
	ctx, stop := context.WithTimeout(ctx, limit)
	defer stop()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		ok, err := met()
		if err != nil {
			return fmt.Errorf("wait for %s: %w", what, err)
		}
		if ok {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("waited %s in vain for %s", limit, what)
		case <-tick.C:
		}
	}
}
