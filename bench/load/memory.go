package load

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/troupedb/troupe/bench/load/drive"
	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/load/workload"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// fill writes FillKeys keys to each side and measures its memory.
func (r *run) fill(ctx context.Context) error {
	if err := r.flush(ctx); err != nil {
		return err
	}
	shape := r.cfg.shape()
	shape.Keys, shape.ValueSize = uint64(r.cfg.FillKeys), r.cfg.FillValueSize
	return r.measureMemory(MemoryFill, r.cfg.FillKeys, func(s *side, label string) (report.Footprint, error) {
		var f report.Footprint
		keysBefore, err := s.Keys()
		if err != nil {
			return f, err
		}
		if err := r.measureBefore(ctx, s, &f, label); err != nil {
			return f, err
		}
		job, err := r.newJob(ctx, s, workload.Workload{}, 1)
		if err != nil {
			return f, err
		}
		job.Shape = shape
		fill := workload.Fill(shape)
		r.recordKeys(workload.Workload{Prefill: &fill}, shape)
		err = r.progress.during(label, func() error {
			from, err := s.Meter()
			if err != nil {
				return err
			}
			out, err := drive.Builtin{}.Prefill(ctx, job, fill)
			if err != nil {
				return err
			}
			to, err := s.Meter()
			f.CPUShare = s.CPU(from, to).Seconds() / out.Elapsed.Seconds()
			f.MaxMicros = float64(out.Latency.Max) / float64(time.Microsecond)
			return err
		})
		if err != nil {
			return f, err
		}
		keysAfter, err := s.Keys()
		if err != nil {
			return f, err
		}
		if err := checkKeyCount(keysBefore, keysAfter, int64(r.cfg.FillKeys)); err != nil {
			return f, err
		}
		return f, r.measureAfter(ctx, s, &f, label)
	})
}

// checkKeyCount verifies that want keys were added. A Redis Cluster node counts only its own keys, whereas a Troupe
// node counts the whole cluster's. The check therefore passes if either the sum or every individual count grew by want.
func checkKeyCount(before, after []int64, want int64) error {
	sum, allMatch := int64(0), true
	for i := range after {
		n := after[i] - before[i]
		sum += n
		allMatch = allMatch && n == want
	}
	if sum != want && !allMatch {
		return fmt.Errorf("wrote %d keys, but the key count grew by %d; check whether the server evicts keys "+
			"(maxmemory)", want, sum)
	}
	return nil
}

// idle opens IdleClients connections to each side, sends one PING on each, and measures the memory and CPU that they
// use while idle.
func (r *run) idle(ctx context.Context) error {
	if err := r.flush(ctx); err != nil {
		return err
	}
	return r.measureMemory(MemoryIdle, r.cfg.IdleClients, func(s *side, label string) (report.Footprint, error) {
		var f report.Footprint
		if err := r.measureBefore(ctx, s, &f, label); err != nil {
			return f, err
		}
		var conns []net.Conn
		defer func() {
			for _, c := range conns {
				c.Close()
			}
		}()
		err := r.progress.during(label+": connecting", func() error {
			var err error
			conns, err = connect(ctx, s.Endpoints, r.cfg.IdleClients)
			return err
		})
		if err != nil {
			return f, err
		}
		if err := r.measureAfter(ctx, s, &f, label); err != nil {
			return f, err
		}
		from, err := s.Meter()
		if err != nil {
			return f, err
		}
		begin := time.Now()
		if err := r.wait(ctx, label+": watching", r.cfg.IdleDuration); err != nil {
			return f, err
		}
		to, err := s.Meter()
		f.CPUShare = s.CPU(from, to).Seconds() / time.Since(begin).Seconds()
		return f, err
	})
}

// measureMemory measures the footprint of every side and adds the comparison to the report.
func (r *run) measureMemory(kind string, count int, measure func(*side, string) (report.Footprint, error)) error {
	footprints := make([]report.Footprint, len(r.sides))
	for i, s := range r.sides {
		label := fmt.Sprintf("%s %d %s", kind, count, s.Name)
		var err error
		if footprints[i], err = measure(s, label); err != nil {
			return fmt.Errorf("%s: %w", label, err)
		}
		r.progress.finished("%s: RSS %.1f MiB", label, footprints[i].AfterBytes/(1<<20))
	}
	m := report.NewMemory(kind, count, footprints[0])
	for i, p := range footprints[1:] {
		m.Add(r.sides[i+1].Name, p)
	}
	r.report.Memory = append(r.report.Memory, m)
	return nil
}

func (r *run) measureBefore(ctx context.Context, s *side, f *report.Footprint, label string) error {
	if err := r.wait(ctx, label+": settling", r.cfg.Settle); err != nil {
		return err
	}
	m, err := s.Memory()
	f.BeforeBytes = float64(m.RSS)
	return err
}

func (r *run) measureAfter(ctx context.Context, s *side, f *report.Footprint, label string) error {
	if err := r.wait(ctx, label+": settling", r.cfg.Settle); err != nil {
		return err
	}
	m, err := s.Memory()
	f.AfterBytes, f.PeakBytes = float64(m.RSS), float64(m.Peak)
	return err
}

func (r *run) wait(ctx context.Context, label string, d time.Duration) error {
	return r.progress.during(label, func() error {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(d):
			return nil
		}
	})
}

// connect opens n connections and sends one PING on each.
func connect(ctx context.Context, endpoints []target.Endpoint, n int) ([]net.Conn, error) {
	conns := make([]net.Conn, 0, n)
	for len(conns) < n {
		c, err := endpoints[len(conns)%len(endpoints)].Dial(ctx)
		if errors.Is(err, syscall.EMFILE) {
			return conns, fmt.Errorf("connection %d of %d: too many open files; raise ulimit -n or lower "+
				"--idle-clients (%w)", len(conns)+1, n, err)
		}
		if err != nil {
			return conns, fmt.Errorf("connection %d of %d: %w", len(conns)+1, n, err)
		}
		conns = append(conns, c)
		if err := ping(c); err != nil {
			return conns, fmt.Errorf("connection %d of %d was not served; raise the server's maxclients and ulimit "+
				"-n, or lower --idle-clients (%w)", len(conns), n, err)
		}
	}
	return conns, nil
}

// pingTimeout is ample for one PING to an idle server.
const pingTimeout = 10 * time.Second

func ping(c net.Conn) error {
	v, err := client.NewConn(c).Do(pingTimeout, "PING")
	if err == nil && string(v.Text) != "PONG" {
		err = fmt.Errorf("unexpected reply to PING: %s", v.Format())
	}
	return err
}
