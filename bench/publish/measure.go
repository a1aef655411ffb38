package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/bench/load/loops"
	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/load/target"
)

// troupe is the name of the server under test in an entry. A peer has the name of its variant.
const troupe = "troupe"

func (w *workspace) bench(ctx context.Context, r run) (res result, err error) {
	args := append([]string{"bench", "--peer=" + r.peers}, r.args...)
	if w.smoke {
		args = append(args, strings.Fields("--warmup 0 --rounds 1 --duration 100ms --settle 0s")...)
	}
	if r.module != "" {
		args = append(args, "--peer-module", w.modules[r.module])
		if res.Module, err = w.describeModule(ctx, w.modules[r.module]); err != nil {
			return res, err
		}
	}
	measured, err := collect[report.Report](ctx, w, "troupe", args)
	var peers []string
	for peer := range strings.SplitSeq(r.peers, ",") {
		_, variant, _ := strings.Cut(peer, "=")
		peers = append(peers, variant)
	}
	res.Entries = benchEntries(measured, peers)
	return res, err
}

// describeModule returns the name and the version that a module reports to Redis.
func (w *workspace) describeModule(ctx context.Context, path string) (text string, err error) {
	const maxClients = 10
	server, err := target.StartPeer(ctx, "peer", w.redis, maxClients, nil, path)
	if err != nil {
		return "", err
	}
	client := goredis.NewClient(&goredis.Options{Addr: server.Addr()})
	defer func() { err = errors.Join(err, client.Close(), server.Stop()) }()
	modules, err := client.Do(ctx, "MODULE", "LIST").Slice()
	for _, m := range modules {
		fields, _ := m.(map[any]any)
		if v, ok := fields["ver"].(int64); ok && fields["path"] == path {
			return fmt.Sprintf("%s %d.%d.%d", fields["name"], v/10000, v/100%100, v%100), nil
		}
	}
	return "", cmp.Or(err, fmt.Errorf("MODULE LIST does not show %s", path))
}

func benchEntries(r report.Report, peers []string) (entries []entry) {
	for _, row := range r.Rows {
		if strings.HasPrefix(row.Workload, setupPrefix) {
			continue
		}
		entries = append(entries, sideEntry(row, troupe, row.Target))
		for i, p := range row.Peers {
			entries = append(entries, sideEntry(row, peers[i], p.Side))
		}
	}
	for _, m := range r.Memory {
		entries = append(entries, memoryEntry(m.Kind, troupe, m.Target))
		for i, p := range m.Peers {
			entries = append(entries, memoryEntry(m.Kind, peers[i], p.Footprint))
		}
	}
	return entries
}

// loadName matches the name of a workload, or a custom command without its arguments.
var loadName = regexp.MustCompile(`^\S+( [A-Z]+)?`)

func sideEntry(row report.Row, server string, s report.Side) entry {
	m := s.Median
	v := values{
		cpuMicros: m.CPUMicros, throughput: m.OpsPerSecond, p50Millis: m.P50Micros / 1e3, p99Millis: m.P99Micros / 1e3,
	}
	if s.Search != nil && s.Search.Recall > 0 {
		v[recall] = s.Search.Recall
	}
	return entry{Load: loadName.FindString(row.Workload), Pipeline: row.Pipeline, Server: server, Values: v}
}

func memoryEntry(load, server string, f report.Footprint) entry {
	return entry{Load: load, Server: server,
		Values: values{emptyMiB: f.BeforeBytes / (1 << 20), fullMiB: f.AfterBytes / (1 << 20), bytesEach: f.EachBytes}}
}

func (w *workspace) loops(ctx context.Context, _ run) (res result, err error) {
	cfg := loops.DefaultConfig()
	cfg.Binary, cfg.Loops, cfg.Rounds, cfg.Duration = w.path("troupe"), 2, 7, 300*time.Millisecond
	if w.smoke {
		cfg.Rounds, cfg.Duration = 1, 100*time.Millisecond
	}
	measured, err := loops.Measure(ctx, cfg, os.Stderr)
	if err != nil {
		return res, err
	}
	for _, row := range measured.Rows {
		var rates [3][]float64
		for _, round := range row.Rounds {
			for i, t := range []report.Throughput{round.OneLoop, round.SeveralLoops, round.Control} {
				if measured.Counts(round) {
					rates[i] = append(rates[i], t.OpsPerSecond)
				}
			}
		}
		for i, server := range []string{troupe, "two-loops", "two-nodes"} {
			res.Entries = append(res.Entries,
				entry{Load: row.Workload, Server: server, Values: values{throughput: report.Median(rates[i])}})
		}
	}
	return res, measured.WriteTable(os.Stdout)
}

// redisOperations maps an operation to the most similar one of Redis.
var redisOperations = map[string]string{
	"restart": "Redis: load", "cluster-restart": "Redis: load", "restore": "Redis: load", "export": "Redis: BGSAVE",
	"sync (second copy)": "Redis: sync", "sync (third copy)": "Redis: sync",
}

func (w *workspace) operations(ctx context.Context, _ run) (res result, err error) {
	size := "--megabytes 250 --missed-megabytes 60"
	if w.smoke {
		size = "--megabytes 5 --missed-megabytes 1"
	}
	rows, err := collect[map[string]report.Operation](ctx, w, "scale",
		strings.Fields("operations --binary troupe --redis redis "+size))
	add := func(name, server string, o report.Operation) {
		res.Entries = append(res.Entries, entry{Load: name, Server: server,
			Values: values{seconds: o.Seconds, longestWait: 1e3 * o.LongestWaitSeconds}})
	}
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		if !strings.HasPrefix(name, "Redis") {
			add(name, troupe, rows[name])
			add(name, "redis", rows[redisOperations[name]])
		}
	}
	return res, err
}

func (w *workspace) sizes(ctx context.Context, _ run) (result, error) {
	size := "--sizes 3,6,12,24 --duration 300ms"
	if w.smoke {
		size = "--sizes 3,4 --duration 100ms --rounds 1 --idle-duration 500ms"
	}
	measured, err := collect[report.Scale](ctx, w, "scale", strings.Fields(size+
		" --binary troupe --gateways all --keys 20000 --fill-keys 3000"+
		" --workloads GET,SET,MSET,EVAL,DBSIZE,PUBLISH,failure"))
	measured.Settings = nil // They contain a temporary path.
	return result{Scale: &measured}, err
}
