package main

import (
	"context"
	"time"

	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/gateway/node/control"
)

// usage is what all nodes together consumed in an interval. A quantity that this system cannot measure is unknown.
type usage struct {
	seconds, cpuSeconds, packets, bytes report.Value
}

// above returns u without what an idle cluster would have consumed in the same time. Noise cannot make the traffic
// negative. The CPU time is unknown unless it exceeds that of the idle cluster, because no work is free.
func (u usage) above(idle usage) usage {
	share := u.seconds / idle.seconds
	cpuSeconds := u.cpuSeconds - share*idle.cpuSeconds
	if cpuSeconds <= 0 {
		cpuSeconds = report.Unknown()
	}
	return usage{
		seconds:    u.seconds,
		cpuSeconds: cpuSeconds,
		packets:    max(u.packets-share*idle.packets, 0),
		bytes:      max(u.bytes-share*idle.bytes, 0),
	}
}

// reading holds the cluster's counters at one time.
type reading struct {
	at      time.Time
	traffic target.Traffic
	cpu     []target.Meter // for each of trial.group.Servers; nil if the reading covers only traffic
}

// readTraffic reads only the traffic counters. Unlike read, it works while nodes join and fail.
func (t *trial) readTraffic() (r reading, err error) {
	if t.countsTraffic {
		r.traffic, err = t.cluster.Traffic()
	}
	r.at = time.Now()
	return r, err
}

// read reads all counters.
func (t *trial) read() (reading, error) {
	cpu, err := t.group.Meter()
	if err != nil {
		return reading{}, err
	}
	r, err := t.readTraffic()
	r.cpu = cpu
	return r, err
}

// between returns the usage between two readings.
func (t *trial) between(from, to reading) usage {
	u := usage{
		seconds:    report.Value(to.at.Sub(from.at).Seconds()),
		cpuSeconds: report.Unknown(), packets: report.Unknown(), bytes: report.Unknown(),
	}
	if from.cpu != nil && t.group.Source() != target.SourceNone {
		u.cpuSeconds = report.Value(t.group.CPU(from.cpu, to.cpu).Seconds())
	}
	if t.countsTraffic {
		traffic := to.traffic.Sub(from.traffic)
		u.packets, u.bytes = report.Value(traffic.Packets), report.Value(traffic.Bytes)
	}
	return u
}

// measureIdle measures the cluster while no client sends anything. st identifies the leader.
func (t *trial) measureIdle(ctx context.Context, st *control.ClusterStatus) error {
	from, err := t.read()
	if err != nil {
		return err
	}
	if err := sleep(ctx, t.cfg.IdleDuration); err != nil {
		return err
	}
	to, err := t.read()
	if err != nil {
		return err
	}
	t.idle = t.between(from, to)
	nodeSeconds := t.idle.seconds * report.Value(t.result.Nodes)
	cost := report.IdleCost{
		CPUMillis: report.Unknown(), LeaderCPUMillis: report.Unknown(), RSSBytes: report.Unknown(),
		Packets: t.idle.packets / nodeSeconds, Bytes: t.idle.bytes / nodeSeconds,
	}
	var cpu, rss []float64
	for i, s := range t.group.Servers {
		memory, err := s.Memory()
		if err != nil {
			return err
		}
		if memory.RSS > 0 {
			rss = append(rss, float64(memory.RSS))
		}
		if t.idle.cpuSeconds.Known() {
			millis := 1e3 * s.CPU(from.cpu[i], to.cpu[i]).Seconds() / float64(t.idle.seconds)
			if cpu = append(cpu, millis); s.Addr == target.ClientAddr(st.Node(st.Leader)) {
				cost.LeaderCPUMillis = report.Value(millis)
			}
		}
	}
	if len(cpu) > 0 {
		cost.CPUMillis = report.Value(report.Median(cpu))
	}
	if len(rss) > 0 {
		cost.RSSBytes = report.Value(report.Median(rss))
	}
	t.result.Idle = cost
	t.progress("idle: CPU %v ms/s, %v packets/s per node", cost.CPUMillis, cost.Packets)
	return nil
}

// sleep waits for d, or returns the error of ctx if that ends first.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
