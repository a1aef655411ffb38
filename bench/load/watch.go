package load

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/troupedb/troupe/bench/load/drive"
	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/load/workload"
)

// defaultWatchWorkloads replace "all" in a steady load: a read, which detects lost keys, and a write.
var defaultWatchWorkloads = []string{"GET", "SET"}

// watch runs a steady load against the target and prints its results every second.
func (r *run) watch(ctx context.Context) error {
	if err := r.flush(ctx); err != nil {
		return err
	}
	steady, err := r.prepareSteady(ctx)
	if err != nil {
		return err
	}
	w := &report.Watch{Clients: r.cfg.Clients, Pipeline: steady.Jobs[0].Pipeline, Rate: r.cfg.Rate}
	for _, job := range steady.Jobs {
		w.Workloads = append(w.Workloads, job.Workload.Name)
	}
	r.report.Watch = w
	r.progress.clear()
	fmt.Fprintln(r.stdout, report.WatchHeader())
	driverCPUBefore, begin := target.OwnCPU(), time.Now()
	total, texts, err := steady.Run(ctx, func(s drive.Second) {
		second := watchSecond(s)
		w.Seconds = append(w.Seconds, second)
		fmt.Fprintln(r.stdout, second.Line())
	})
	w.Total, w.ErrorTexts = watchSecond(total), texts
	w.DriverCores = (target.OwnCPU() - driverCPUBefore).Seconds() / time.Since(begin).Seconds()
	return err
}

// prepareSteady builds the steady load and prefills the keys of each workload.
func (r *run) prepareSteady(ctx context.Context) (*drive.Steady, error) {
	timed, err := r.cfg.watchWorkloads()
	if err != nil {
		return nil, err
	}
	s := &drive.Steady{Rate: r.cfg.Rate, Duration: r.cfg.Duration}
	filled := map[string]bool{}
	for _, w := range timed {
		job, err := r.newJob(ctx, r.sides[0], w, r.cfg.Pipelines[0])
		if err != nil {
			return nil, err
		}
		s.Jobs = append(s.Jobs, job)
		if err := r.sides[0].LoadScripts(w.Scripts); err != nil {
			return nil, err
		}
		fill := job.Workload.Prefill
		if fill == nil || filled[fill.Key] {
			continue // GET and MGET read the same keys
		}
		filled[fill.Key] = true
		if err := r.prefill(ctx, r.sides[0], w); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// watchWorkloads returns the workloads of a steady load. They are assigned to its clients round-robin.
func (c Config) watchWorkloads() ([]workload.Workload, error) {
	for _, name := range c.Workloads {
		if strings.EqualFold(name, allWorkloads) {
			c.Workloads = defaultWatchWorkloads
			break
		}
	}
	timed, _, _, err := c.plan(c.shape())
	return timed, err
}

func watchSecond(s drive.Second) report.WatchSecond {
	return report.WatchSecond{
		At:        s.At.Seconds(),
		Requests:  s.Requests,
		P50Micros: micros(s.Latency.P50),
		P99Micros: micros(s.Latency.P99),
		MaxMicros: micros(s.Latency.Max),
		Errors:    s.Errors,
		Misses:    s.Misses,
		Unsent:    s.Unsent,
	}
}

func micros(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }
