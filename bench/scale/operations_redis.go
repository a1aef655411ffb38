package main

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/troupedb/troupe/bench/load/report"
)

// measureRedis measures the equivalents of the selected operations on one Redis server that has all of the data.
func (r *operationsRun) measureRedis(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	err := r.awaitReply(ctx, r.gateway(), "PONG", "PING")
	if err == nil {
		err = r.data.fill(ctx, r.nodes.cluster.Endpoints())
	}
	loads := r.selects(restartRow) || r.selects(restoreRow)
	if err == nil && (loads || r.selects(exportRow)) {
		err = r.measureUntil(ctx, "Redis: BGSAVE", func() error { return r.do(ctx, "BGSAVE") },
			r.untilInfo("persistence", "rdb_bgsave_in_progress:0"))
	}
	if err == nil && loads {
		err = r.loadRedis(ctx)
	}
	if err == nil && r.selects("sync") {
		err = r.syncRedis(ctx)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", r.redis, err)
	}
	return nil
}

// untilInfo returns a function for measureUntil that waits for a line in the INFO of the newest server.
func (r *operationsRun) untilInfo(section, line string) func(context.Context) (reading, error) {
	return func(ctx context.Context) (reading, error) {
		err := r.awaitInfo(ctx, r.newest(), section, line)
		return reading{at: time.Now()}, err
	}
}

// loadRedis restarts Redis from the file of BGSAVE. No writer runs, because Redis serves nothing meanwhile.
func (r *operationsRun) loadRedis(ctx context.Context) (err error) {
	if err := r.nodes.cluster.StopNode(ctx, r.gateway().Addr); err != nil {
		return err
	}
	if r.redisLoad, err = r.startStopped(ctx, r.data.keys()); err != nil {
		return err
	}
	seconds := report.Value(r.redisLoad.micros * float64(r.data.keys()) / 1e6)
	r.results["Redis: load"] = measurement{seconds: seconds}
	fmt.Fprintf(r.stdout, rowFormat, "Redis: load", seconds, "-", "-", "-", "-", "-")
	return r.data.check(ctx, r.gateway())
}

func (r *operationsRun) syncRedis(ctx context.Context) error {
	host, port, err := net.SplitHostPort(r.gateway().Addr)
	if err != nil {
		return err
	}
	if err := r.nodes.cluster.AddNode(); err != nil {
		return err
	}
	return r.measureUntil(ctx, "Redis: sync", func() error {
		return r.awaitReply(ctx, r.newest(), "OK", "REPLICAOF", host, port)
	}, r.untilInfo("replication", "master_link_status:up"))
}
