package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/troupedb/troupe/bench/load/drive"
	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/load/target"
)

// measureLoad measures the cost of one load's commands.
func (t *trial) measureLoad(ctx context.Context, l load) (err error) {
	endpoints := t.cluster.Endpoints()
	job := drive.Job{
		Endpoints: endpoints, Workload: l.workload, Shape: t.cfg.shape(), Pipeline: l.Pipeline, Clients: t.cfg.Clients,
		Threads: 1,
	}
	if l.OneGateway {
		job.Endpoints = endpoints[:1]
	}
	if fill := l.workload.Prefill; fill != nil && !t.hasMeasured(l.Workload) {
		if _, err := (drive.Builtin{}).Prefill(ctx, job, *fill); err != nil {
			return err
		}
	}
	if l.Workload == "PUBLISH" {
		unsubscribe, subscribeErr := subscribe(ctx, endpoints[len(endpoints)-1])
		if subscribeErr != nil {
			return subscribeErr
		}
		defer func() { err = errors.Join(err, unsubscribe()) }()
	}
	session, err := drive.Builtin{}.Open(ctx, job)
	if err != nil {
		return err
	}
	defer session.Close()
	rounds := make([]report.CommandRound, 1+t.cfg.Rounds) // The first round warms up.
	for i := range rounds {
		if rounds[i], err = t.measureRound(ctx, session, l); err != nil {
			return err
		}
	}
	cost := report.NewCommandCost(l.Load, rounds[1:])
	t.result.Commands = append(t.result.Commands, cost)
	t.progress("%v: CPU %v µs, %v packets", l.Load, cost.Median.CPUMicros, cost.Median.Packets)
	return nil
}

// hasMeasured reports whether the workload has already run on this cluster, so that its data exists.
func (t *trial) hasMeasured(workload string) bool {
	for _, cost := range t.result.Commands {
		if cost.Workload == workload {
			return true
		}
	}
	return false
}

func (t *trial) measureRound(ctx context.Context, session drive.Session, l load) (report.CommandRound, error) {
	from, err := t.read()
	if err != nil {
		return report.CommandRound{}, err
	}
	out, err := session.Round(ctx, drive.Limit{Duration: t.cfg.Duration})
	if err == nil && out.Requests == 0 { // The time was up before the clients had started.
		out, err = session.Round(ctx, drive.Limit{Requests: int64(t.cfg.Clients * l.Pipeline)})
	}
	if err != nil {
		return report.CommandRound{}, err
	}
	if l.workload.MustHit && out.Nulls > 0 {
		return report.CommandRound{}, fmt.Errorf("%d reads missed although every key had been written", out.Nulls)
	}
	to, err := t.read()
	if err != nil {
		return report.CommandRound{}, err
	}
	used, requests := t.between(from, to).above(t.idle), report.Value(out.Requests)
	if t.idle.cpuSeconds.Known() && !used.cpuSeconds.Known() {
		t.note("%s: the nodes got less CPU time in some rounds than while idle, so other programs probably kept the "+
			"machine busy; the CPU times omit those rounds and are unreliable", t.name)
	}
	return report.CommandRound{
		OpsPerSecond: requests / report.Value(out.Elapsed.Seconds()),
		CPUMicros:    1e6 * used.cpuSeconds / requests,
		Packets:      used.packets / requests,
		Bytes:        used.bytes / requests,
	}, nil
}

// subscribe subscribes to the channel of the PUBLISH workload, and discards the messages until unsubscribe is called.
// That function fails if the subscription ended early, because the later messages were then too cheap.
func subscribe(ctx context.Context, e target.Endpoint) (unsubscribe func() error, err error) {
	c, err := dial(ctx, e)
	if err != nil {
		return nil, err
	}
	if _, err = c.do("SUBSCRIBE", channel); err == nil {
		err = c.socket.SetReadDeadline(time.Time{})
	}
	if err != nil {
		c.close()
		return nil, err
	}
	ended := make(chan error, 1)
	go func() {
		_, err := io.Copy(io.Discard, c.socket)
		ended <- err
	}()
	return func() error {
		c.close()
		if !errors.Is(<-ended, net.ErrClosed) {
			return fmt.Errorf("the node at %s disconnected the subscriber", e.Addr)
		}
		return nil
	}, nil
}
