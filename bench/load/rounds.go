package load

import (
	"context"
	"fmt"
	"time"

	"github.com/troupedb/troupe/bench/load/drive"
	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/load/workload"
)

// busyCoreThreshold is the CPU utilization above which a driver thread is probably the bottleneck.
const busyCoreThreshold = 0.95

// runWorkload runs one workload at every pipeline depth.
func (r *run) runWorkload(ctx context.Context, w workload.Workload) error {
	if err := r.flush(ctx); err != nil {
		return err
	}
	for _, s := range r.sides {
		if err := s.LoadScripts(w.Scripts); err != nil {
			return err
		}
		if err := r.prefill(ctx, s, w); err != nil {
			return err
		}
	}
	for _, pipeline := range r.cfg.Pipelines {
		if err := r.measureRow(ctx, w, pipeline); err != nil {
			return err
		}
	}
	return nil
}

// prefill writes the data that a workload reads.
func (r *run) prefill(ctx context.Context, s *side, w workload.Workload) error {
	job, err := r.newJob(ctx, s, w, 1)
	if err != nil {
		return err
	}
	fill := job.Workload.Prefill
	if fill == nil {
		return nil
	}
	label := fmt.Sprintf("%s: prefilling the %s", w.Name, s.Name)
	err = r.progress.during(label, func() error {
		if _, err := (drive.Builtin{}).Prefill(ctx, job, *fill); err != nil {
			return err
		}
		return s.waitForReplicas(ctx)
	})
	if err != nil {
		return fmt.Errorf("%s: %w", label, err)
	}
	return nil
}

// newJob returns the job for one side. For slot-aware clients it fetches the current slot map.
func (r *run) newJob(ctx context.Context, s *side, w workload.Workload, pipeline int) (drive.Job, error) {
	job := drive.Job{
		Endpoints: s.Endpoints,
		Workload:  w,
		Shape:     r.cfg.shape(),
		Skew:      r.cfg.Skew,
		Pipeline:  pipeline,
		Clients:   r.cfg.Clients,
		Threads:   r.cfg.Threads,
		Progress:  &r.progress.requests,
	}
	if w.Slow && job.Clients > 1 {
		job.Clients = 1
		r.note("%s used a single client, because replies would take many seconds with more", w.Name)
	}
	if s.hashTags {
		job.Workload = w.WithTags(job.Shape)
		if job.Workload.Tagged && !r.cfg.HashTags {
			r.note("%s: the keys of each request share a hash tag on the %s, because Redis Cluster requires it; keys "+
				"on the target are untagged", w.Name, s.Name)
		}
	}
	if s == r.sides[0] {
		r.recordKeys(job.Workload, job.Shape)
	}
	var err error
	if s.slotAware {
		job.Slots, err = s.Slots(ctx)
	}
	return job, err
}

// openSessions opens a session on every side. The caller must close the sessions.
func (r *run) openSessions(ctx context.Context, w workload.Workload, pipeline int) ([]drive.Session, error) {
	var sessions []drive.Session
	for _, s := range r.sides {
		var session drive.Session
		job, err := r.newJob(ctx, s, w, pipeline)
		if err == nil {
			session, err = drive.Builtin{}.Open(ctx, job)
		}
		if err != nil {
			closeAll(sessions)
			return nil, err
		}
		sessions = append(sessions, session)
	}
	return sessions, nil
}

func closeAll(sessions []drive.Session) {
	for _, s := range sessions {
		s.Close()
	}
}

// measureRow measures one workload at one pipeline depth.
func (r *run) measureRow(ctx context.Context, w workload.Workload, pipeline int) error {
	begin := time.Now()
	sessions, err := r.openSessions(ctx, w, pipeline)
	if err != nil {
		return err
	}
	defer closeAll(sessions)
	row, err := r.measureRounds(ctx, sessions, w, pipeline)
	if err != nil {
		return err
	}
	r.noteBusyDriver(row)
	r.addRow(row, begin)
	return nil
}

// measureRounds runs all rounds of a row, alternating between the sides. Each side has one session.
func (r *run) measureRounds(
	ctx context.Context, sessions []drive.Session, w workload.Workload, pipeline int,
) (report.Row, error) {
	name := fmt.Sprintf("%s P=%d", w.Name, pipeline)
	limit := drive.Limit{Requests: int64(r.cfg.Requests), Duration: r.cfg.Duration}
	rounds := make([][]report.Round, len(r.sides))
	for n := range r.cfg.Warmup + r.cfg.Rounds {
		label := fmt.Sprintf("%s round %d/%d", name, n-r.cfg.Warmup+1, r.cfg.Rounds)
		if n < r.cfg.Warmup {
			label = name + " warming up"
		}
		for i, s := range r.sides {
			round, err := r.measureRound(ctx, s, sessions[i], w, limit, label)
			if err != nil {
				return report.Row{}, err
			}
			if n >= r.cfg.Warmup {
				rounds[i] = append(rounds[i], round)
			}
		}
	}
	row := report.NewRow(w.Name, pipeline, rounds[0])
	for i, s := range r.sides[1:] {
		row.Add(s.Name, rounds[i+1])
	}
	return row, nil
}

// addRow adds a row whose measurement started at begin to the report, and prints it as progress.
func (r *run) addRow(row report.Row, begin time.Time) {
	r.report.Rows = append(r.report.Rows, row)
	r.progress.step(time.Since(begin))
	line := fmt.Sprintf("%s%s P=%d: %.0f ops/s, CPU %.2f µs", r.progress.prefix(r.progress.done), row.Workload,
		row.Pipeline, row.Target.Median.OpsPerSecond, row.Target.Median.CPUMicros)
	for _, p := range row.Peers {
		line += fmt.Sprintf("; %s %.0f ops/s, CPU %.2f µs", p.Name, p.Median.OpsPerSecond, p.Median.CPUMicros)
	}
	r.progress.finished("%s", line)
}

// measureRound measures one round on one side.
func (r *run) measureRound(
	ctx context.Context, s *side, session drive.Session, w workload.Workload, limit drive.Limit, label string,
) (report.Round, error) {
	step := label + " " + s.Name
	var out drive.Outcome
	var cpu, driverCPU time.Duration
	err := r.progress.during(step, func() error {
		before, err := s.Meter()
		if err != nil {
			return err
		}
		driverCPUBefore := target.OwnCPU()
		if out, err = session.Round(ctx, limit); err != nil {
			return err
		}
		driverCPU = target.OwnCPU() - driverCPUBefore
		if err := s.waitForReplicas(ctx); err != nil {
			return err
		}
		after, err := s.Meter()
		cpu = s.CPU(before, after)
		return err
	})
	if err != nil {
		return report.Round{}, fmt.Errorf("%s: %w", step, err)
	}
	if w.MustHit && out.Nulls > 0 {
		return report.Round{}, fmt.Errorf("%s: %d reads missed although every key had been written; check whether "+
			"the server evicts keys (maxmemory)", step, out.Nulls)
	}
	memory, err := s.Memory()
	if err != nil {
		return report.Round{}, err
	}
	return newRound(out, cpu, driverCPU, memory), nil
}

func newRound(out drive.Outcome, cpu, driverCPU time.Duration, memory target.Memory) report.Round {
	return report.Round{
		Requests:     out.Requests,
		Seconds:      out.Elapsed.Seconds(),
		OpsPerSecond: float64(out.Requests) / out.Elapsed.Seconds(),
		CPUMicros:    micros(cpu) / float64(out.Requests),
		P50Micros:    micros(out.Latency.P50),
		P99Micros:    micros(out.Latency.P99),
		P999Micros:   micros(out.Latency.P999),
		MaxMicros:    micros(out.Latency.Max),
		RSSBytes:     float64(memory.RSS),
		DriverCores:  driverCPU.Seconds() / out.Elapsed.Seconds(),
	}
}

func (r *run) noteBusyDriver(row report.Row) {
	sides := []report.Side{row.Target}
	for _, p := range row.Peers {
		sides = append(sides, p.Side)
	}
	for _, side := range sides {
		if side.Median.DriverCores >= busyCoreThreshold*float64(r.cfg.Threads) {
			r.note("%s P=%d: the load driver used %.2f cores with %d threads and may be limiting ops/s; CPU per "+
				"command is not affected",
				row.Workload, row.Pipeline, side.Median.DriverCores, r.cfg.Threads)
			return
		}
	}
}
