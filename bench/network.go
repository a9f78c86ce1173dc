package main

import (
	"context"
	"net/url"
	"time"
)

func networkExperiment() experiment {
	return experiment{
		Name: "network", Row: "2 ms added to each round trip",
		Figures: []figure{
			{Name: "network_commit_latency", Unit: "ms", Baseline: "no delay", What: "median latency of one run's step commit, with 2 ms added to each round trip"},
			{Name: "network_call_steps", Unit: "steps/s", Baseline: "no delay", What: "256 slots draining a backlog of runs of 5 `Call` steps, with that delay"},
		},
		Run: func(ctx context.Context, b *bench, r *recorder) error {
			got, err := b.compare(ctx, b.networkSide(2*time.Millisecond), b.networkSide(0))
			if err != nil {
				return err
			}
			r.ratio("network_commit_latency", got[0].extra("commit_ms"), got[1].extra("commit_ms"))
			r.ratio("network_call_steps", got[0].rates(), got[1].rates())
			return nil
		},
	}
}

// networkSide measures single commits and then Call steps. The baseline uses the proxy too, so that
// the proxy's CPU time is not attributed to the delay.
func (b *bench) networkSide(delay time.Duration) side {
	return b.inNewDatabase("Call steps, delay "+delay.String(), func(ctx context.Context, d *database) (sample, error) {
		runs, err := holdRuns(ctx, d, 1)
		if err != nil {
			return sample{}, err
		}
		at, err := url.Parse(d.dsn("worker"))
		if err != nil {
			return sample{}, err
		}
		far, err := startProxy(ctx, at.Host, delay)
		if err != nil {
			return sample{}, err
		}
		d.via, d.closes = far.addr(), append(d.closes, far.close)
		st, err := d.store(ctx, "worker", 2)
		if err != nil {
			return sample{}, err
		}
		one, err := commitLoop(ctx, st, runs, b.opts.load()/8)
		st.Close()
		if err != nil {
			return sample{}, err
		}
		s, err := b.stepWork(ctx, d, b.opts.size(1000, 20))
		if err == nil {
			s.Extra["commit_ms"] = ms(one.quantile(0.5))
		}
		return s, err
	})
}
