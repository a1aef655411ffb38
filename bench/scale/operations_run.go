package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/gateway/node/control"
)

// operationsRun holds the state of the subcommand operations.
type operationsRun struct {
	operationsConfig
	stdout, stderr io.Writer
	data           mixedData
	exportPath     string

	nodes  trial                  // the processes of Troupe, and afterwards those of Redis
	status *control.ClusterStatus // as of the last time that the cluster settled

	results         map[string]measurement // by the name of the row
	load, redisLoad loadCost
}

// measurement is a row of the table.
type measurement struct {
	writerResult
	seconds, sentBytes report.Value
	syncedKeys         int // the keys of the full syncs that began
}

// loadCost is what it takes to start a server, for each key that it loads.
type loadCost struct{ micros, cpuMicros float64 }

// runOperations prints each row as soon as it has been measured. All servers have exited when it returns.
func runOperations(ctx context.Context, cfg operationsConfig, stdout, stderr io.Writer) error {
	dir, err := os.MkdirTemp("", "troupe-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	r := &operationsRun{
		operationsConfig: cfg, stdout: stdout, stderr: stderr, data: newMixedData(cfg.megabytes),
		exportPath: filepath.Join(dir, "export.rdb"), results: map[string]measurement{},
	}
	fmt.Fprintf(stdout, "%s: %d MB in %d keys, large collections of %d elements, %v added to round trips\n\n",
		cfg.binary, cfg.megabytes, r.data.keys(), r.data.elements, cfg.rtt)
	fmt.Fprintf(stdout, rowFormat, "operation", "seconds", "longest wait", "writes", "failed", "MB sent", "keys synced")
	// With 15 shards, all nodes have the same number. Splits and moves for load would disturb the measurements.
	err = r.withServers(ctx, 3, r.measureTroupe, target.TroupeLaunch(cfg.binary, "--dir={dir}", "--appendonly=yes",
		"--shards=15", "--replication-factor=2", "--auto-split=no", "--rebalance-min-ops=0", "--log-level=info",
		"--log-format=json"))
	if err == nil && cfg.redis != "" {
		err = r.withServers(ctx, 1, r.measureRedis, target.Launch{Program: cfg.redis, Args: []string{
			"--bind", "127.0.0.1", "--port", "{port}", "--dir", "{dir}", "--save", "",
			"--repl-diskless-sync-delay", "0",
		}})
	}
	r.printComparisons()
	if err != nil || cfg.out == "" {
		return err
	}
	return r.save()
}

// withServers starts n servers, calls f and kills them.
func (r *operationsRun) withServers(ctx context.Context, n int, f func(context.Context) error, l target.Launch) error {
	cluster, err := target.StartTroupe(l, n)
	if err != nil {
		return err
	}
	r.nodes = trial{cluster: cluster}
	err = f(ctx)
	r.readLogs()
	return errors.Join(err, cluster.Exited(), cluster.Close())
}

func (r *operationsRun) measureTroupe(ctx context.Context) error {
	if _, err := r.settle(ctx); err != nil {
		return err
	}
	traffic, err := r.nodes.cluster.Traffic()
	r.nodes.countsTraffic = err == nil && traffic.Packets > 0
	if err := r.data.fill(ctx, r.nodes.cluster.Endpoints()); err != nil {
		return fmt.Errorf("writing the data: %w", err)
	}
	for _, op := range operations {
		if !r.selects(op.name) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, r.timeout)
		err := r.awaitQuiet(ctx)
		if err == nil {
			err = op.run(r, ctx)
		}
		cancel()
		if err != nil {
			return fmt.Errorf("%s: %w", op.name, err)
		}
	}
	return nil
}

// gateway returns the server to which the clients connect. Operations on a single node never choose this server.
func (r *operationsRun) gateway() target.Endpoint { return r.nodes.cluster.Endpoints()[0] }

// newest returns the server that was started last.
func (r *operationsRun) newest() target.Endpoint {
	endpoints := r.nodes.cluster.Endpoints()
	return endpoints[len(endpoints)-1]
}

// settle waits until the cluster has settled, and returns the counters of that moment.
func (r *operationsRun) settle(ctx context.Context) (reading, error) {
	s, err := r.nodes.awaitSettledWithin(ctx, r.timeout)
	r.status = s.status
	return s.reading, err
}

// awaitQuiet waits for the checkpoints that earlier writes have caused, so that they do not slow the next operation.
func (r *operationsRun) awaitQuiet(ctx context.Context) error {
	for _, e := range r.nodes.cluster.Endpoints() {
		if err := r.awaitInfo(ctx, e, "persistence", "aof_rewrite_in_progress:0"); err != nil {
			return err
		}
	}
	_, err := r.settle(ctx)
	return err
}

// awaitInfo waits until a section of a server's INFO has the given line.
func (r *operationsRun) awaitInfo(ctx context.Context, e target.Endpoint, section, line string) error {
	return r.awaitReply(ctx, e, "\n"+line+"\r", "INFO", section)
}

// awaitReply repeats a command until it succeeds with a reply that contains the given text.
func (r *operationsRun) awaitReply(ctx context.Context, e target.Endpoint, text string, args ...string) error {
	for {
		reply, err := doOnce(ctx, e, args...)
		if err == nil && strings.Contains(reply, text) {
			return nil
		}
		if fatal := errors.Join(r.nodes.cluster.Exited(), sleep(ctx, pollInterval)); fatal != nil {
			return fmt.Errorf("waiting for %q in the reply to %q: %w", text, args, errors.Join(fatal, err))
		}
	}
}

// startStopped starts the stopped server, and measures how long it takes to load its keys and to answer a read.
func (r *operationsRun) startStopped(ctx context.Context, keys int) (loadCost, error) {
	began := time.Now()
	if err := r.nodes.cluster.RestartNodes(); err != nil {
		return loadCost{}, err
	}
	if err := r.awaitInfo(ctx, r.newest(), "persistence", "loading:0"); err != nil {
		return loadCost{}, err
	}
	if err := r.awaitReply(ctx, r.newest(), "1", "EXISTS", largeHash); err != nil {
		return loadCost{}, err
	}
	took := time.Since(began)
	server, err := target.Attach(ctx, r.newest(), 0)
	if err != nil {
		return loadCost{}, err
	}
	defer server.Close()
	meter, err := server.Meter()
	perKey := func(d time.Duration) float64 { return 1e6 * d.Seconds() / float64(keys) }
	return loadCost{perKey(took), perKey(server.CPU(target.Meter{}, meter))}, err
}

// measure times a change of the cluster under the writer, until the cluster has settled.
func (r *operationsRun) measure(ctx context.Context, row string, change func() error) error {
	return r.measureUntil(ctx, row, change, r.settle)
}

// measureUntil runs begin and then end under the writer, prints the row, and checks the data. end returns the moment
// at which the operation was complete.
func (r *operationsRun) measureUntil(
	ctx context.Context, row string, begin func() error, end func(context.Context) (reading, error),
) error {
	r.readLogs()
	var from, to reading
	// A restore would keep the hash that the writer has created, instead of loading the large one.
	seen, err := whileWriting(ctx, r.gateway(), row != restoreRow, func() (err error) {
		if from, err = r.nodes.readTraffic(); err != nil {
			return err
		}
		if err := begin(); err != nil {
			return err
		}
		to, err = end(ctx)
		return err
	})
	if err != nil {
		return err
	}
	used := r.nodes.between(from, to)
	m := measurement{seen, used.seconds, used.bytes, r.readLogs()}
	r.results[row] = m
	if r.verbose {
		fmt.Fprintln(r.stderr, "The longest wait began at", m.longestWaitAt.Format(time.RFC3339Nano))
	}
	fmt.Fprintf(r.stdout, rowFormat, row, m.seconds, m.longestWait.Round(time.Millisecond), m.writes, m.failedAttempts,
		m.sentBytes/megabyte, m.syncedKeys)
	return r.data.check(ctx, r.gateway())
}

// readLogs returns the number of keys in the full syncs that the nodes have begun since the previous call.
func (r *operationsRun) readLogs() (syncedKeys int) {
	for line := range bytes.Lines(r.nodes.cluster.ReadLogs()) {
		var entry struct {
			Msg  string `json:"msg"`
			Keys int    `json:"keys"`
		}
		if json.Unmarshal(line, &entry) == nil && entry.Msg == "full sync started" {
			syncedKeys += entry.Keys
		}
		if r.verbose {
			fmt.Fprintf(r.stderr, "%s", line)
		}
	}
	return syncedKeys
}
