package main

import (
	"context"
	"slices"
	"strings"

	"github.com/troupedb/troupe/bench/load/hotkey"
	"github.com/troupedb/troupe/bench/load/search"
	"github.com/troupedb/troupe/bench/load/workload"
)

// baselineCommit is the commit against which changes are measured.
const baselineCommit = "92fc1f63"

// piece is a group of runs that the command line can select.
type piece struct {
	name string
	runs []run
}

// run is one invocation of a benchmark.
type run struct {
	// name identifies the result. The tables merge the results of runs named SET/PART that have the same SET.
	name    string
	measure func(*workspace, context.Context, run) (result, error)
	args    []string
	peers   string // the value of --peer, whose paths are the names of variants
	module  string // the module that Redis needs, if any
}

// variants holds the command line of each peer, in which "$@" stands for the benchmark's own arguments. Each becomes a
// script of that name, so that servers with different settings can alternate within one run.
var variants = map[string]string{
	"redis":            `"$REDIS" "$@"`,
	"redis-cluster":    `"$REDIS" "$@"`,
	"redis-replicated": `"$REDIS" "$@"`,
	"redis-plain":      `"$REDIS" "$@"`,
	"redis-everysec":   `"$REDIS" "$@" --appendonly yes --appendfsync everysec`,
	"redis-always":     `"$REDIS" "$@" --appendonly yes --appendfsync always`,
	"valkey":           `"$VALKEY" "$@"`,
	"baseline":         `"$BASELINE" "$@"`,
	"control":          `troupe "$@"`,
	"no-log":           `troupe "$@" --appendonly=no`,
	"always":           `troupe "$@" --appendfsync=always`,
	"factor-3":         `troupe "$@" --replication-factor=3`,
	"factor-3-always":  `troupe "$@" --replication-factor=3 --appendfsync=always`,
	"backups":          `troupe "$@" --backup-url="$ARCHIVE"`,
}

// Arguments that several runs share.
const (
	oneNode     = "--target-cluster 1 --keys 200000"
	threeNodes  = "--target-cluster 3 --keys 200000"
	clusterMode = threeNodes + " --slot-aware --hash-tags"
	shortRounds = "--rounds 7 --duration 50ms"

	redis          = "redis=redis"
	redisAndValkey = redis + ",redis=valkey"
)

// plan returns all pieces. Together, they take about 35 minutes on two cores.
func plan() []piece {
	return []piece{
		{"apps", applicationRuns()},
		{"hot", hotKeyRuns()},
		{"cpu", cpuRuns()},
		{"settings", settingRuns()},
		{"commands", commandRuns()},
		{"modules", moduleRuns()},
		{"memory", []run{bench("memory", redisAndValkey, oneNode, "--workloads fill --settle 2s")}},
		{"loops", []run{{name: "loops", measure: (*workspace).loops}}},
		{"operations", []run{{name: "operations", measure: (*workspace).operations}}},
		{"sizes", []run{{name: "sizes", measure: (*workspace).sizes}}},
	}
}

func pieceNames() (names []string) {
	for _, p := range plan() {
		names = append(names, p.name)
	}
	return names
}

// bench returns a run of `troupe bench`. The arguments are split at spaces.
func bench(name, peers string, args ...string) run {
	return run{name: name, measure: (*workspace).bench, peers: peers, args: strings.Fields(strings.Join(args, " "))}
}

// withCommands adds custom commands, each of which finds the keys that the earlier ones have written.
func (r run) withCommands(commands ...string) run {
	for _, c := range commands {
		r.args = append(r.args, "--command", c)
	}
	return r
}

func (r run) withModule(name string) run {
	r.module = name
	return r
}

// setupPrefix begins a custom command that only prepares a key for the next one. Its result is not saved.
const setupPrefix = `EVAL "if redis.call('EXISTS', KEYS[1]) == 0 then `

func setup(key, script string) string { return setupPrefix + script + ` end" 1 ` + key }

const delayed = "--rtt 500us --clients 48 --rounds 5 --duration 400ms"

// withFixedPlacement returns the runs of a load on a delayed network in which no shard moves.
func withFixedPlacement(name, load string) []run {
	return []run{
		bench("hot-one/"+name, redis, oneNode, delayed, load),
		bench("hot-sparse/"+name, redis, threeNodes, delayed, load),
		bench("hot-tagged/"+name, redis, threeNodes, delayed, load, "--hash-tags"),
	}
}

// withDefaultPlacement must be given a single load, because a cluster that has gathered stays dense.
func withDefaultPlacement(name, load string) run {
	return bench("hot-auto/"+name, redis, threeNodes, delayed, load, "--placement auto --warmup 0")
}

func applicationRuns() (runs []run) {
	// BullMQ warms up for longer, because Node.js compiles it meanwhile.
	for _, app := range []string{"bullmq.js --warmup 10", "sidekiq.rb", "celery.py --clients 6"} {
		name, _, _ := strings.Cut(app, ".")
		load := "--rounds 7 --app bench/load/apps/" + app
		runs = append(append(runs, withFixedPlacement(name, load)...), withDefaultPlacement(name, load))
	}
	return runs
}

func hotKeyRuns() []run {
	runs := withFixedPlacement("keys", "--workloads hot")
	for _, w := range hotkey.All() {
		runs = append(runs, withDefaultPlacement(w.Name, "--workloads "+w.Name))
	}
	return runs
}

// cpuRuns returns the runs of the README's loads. They have the most rounds, because they must show a small regression.
func cpuRuns() []run {
	const (
		builds = ",troupe=baseline,troupe=control"
		rounds = "--pipelines 16 --warmup 2 --rounds 21 --duration 100ms"
		loads  = "--workloads GET,SET,MSET,EXEC"
	)
	return []run{
		bench("cpu-one", redisAndValkey+builds, oneNode, rounds, loads, "--keys 1000000"),
		bench("cpu-large", redisAndValkey+builds, oneNode, rounds,
			"--workloads GET,SET --value-size 16384 --keys 10000"),
		bench("cpu-cluster", "cluster=redis-cluster"+builds, clusterMode, rounds, loads),
		bench("cpu-spanning", redis+",replicated=redis-replicated"+builds, threeNodes, rounds, loads),
	}
}

func settingRuns() []run {
	const (
		logged   = "--persist --workloads SET --rounds 7 --duration 300ms"
		tls      = "--encrypt servers --pipelines 1 --rounds 7 --duration 100ms"
		tlsPeers = "plain:troupe=control,replicated=redis-replicated,plain:replicated=redis-plain"
	)
	return []run{
		bench("log-one", "troupe=no-log,troupe=always,redis=redis-everysec,redis=redis-always", oneNode, logged),
		bench("log-three", "troupe=always,troupe=factor-3,troupe=factor-3-always", threeNodes, logged),
		bench("tls", tlsPeers, threeNodes, tls, "--workloads GET,SET"),
		bench("tls-single", tlsPeers, threeNodes, tls, "--workloads SET --clients 1"),
		bench("tls-large", tlsPeers, threeNodes, tls, "--workloads SET --clients 6 --value-size 100000 --keys 500"),
		// A round must be longer than backup-interval to include uploads.
		bench("backups", "troupe=backups", threeNodes,
			"--workloads SET --pipelines 16 --warmup 0 --rounds 3 --duration 4s"),
	}
}

func commandRuns() []run {
	const pipelined = oneNode + " --pipelines 16 --clients 8"
	return []run{
		bench("common", redisAndValkey, oneNode, shortRounds, "--flush --workloads all,types"),
		bench("uncommon", redisAndValkey, pipelined, shortRounds, "--flush --workloads", uncommonCommands()),
		bench("newer", redis, pipelined, shortRounds, "--workloads AROP --keys 10000 --value-size 1000").withCommands(
			"BITOP DIFF bits key:__rand_int__ key:__rand_int__",
			"MSETEX 2 a:__rand_int__ 1 b:__rand_int__ 2 EX 1000",
			"MEMORY USAGE key:__rand_int__",
			setup("jobs", "redis.call('XADD', 'jobs', '1-1', 'f', 'v') redis.call('XGROUP', 'CREATE', 'jobs', 'g', 0) "+
				"redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 'jobs', '>')"),
			"XNACK jobs g FAIL IDS 1 1-1"),
		bench("large", redisAndValkey, oneNode, shortRounds,
			"--flush --pipelines 1 --workloads RENAME-LARGE,COPY-LARGE,BITOP-LARGE"),
		bench("scripts", redisAndValkey, oneNode, shortRounds, "--flush --pipelines 1 --workloads scripts"),
		bench("cluster", "cluster=redis-cluster", clusterMode, shortRounds, "--flush --workloads all"),
		bench("spanning", redis, threeNodes, "--rounds 5 --duration 100ms --flush --workloads all"),
	}
}

// uncommonCommands returns the group "commands" without the load that Valkey lacks, and those too slow to pipeline.
func uncommonCommands() string {
	return strings.Join(slices.DeleteFunc(workload.CommandNames(), func(name string) bool {
		return name == "AROP" || strings.HasSuffix(name, "-LARGE")
	}), ",")
}

func moduleRuns() []run {
	// A single round has enough requests to write every key.
	const custom = oneNode + " --pipelines 16 --keys 1000 --requests 30000 --rounds 7"
	runs := []run{
		bench("json", redis, custom).withModule("json").withCommands(
			`JSON.SET doc:__rand_int__ $ '{"id":1042,"name":"Ada Lovelace","email":"ada@example.com","visits":7,`+
				`"active":true,"tags":["admin","beta"],"address":{"street":"12 Main Street","city":"London"}}'`,
			"JSON.GET doc:__rand_int__", "JSON.NUMINCRBY doc:__rand_int__ $.visits 1"),
		bench("bloom", redis, custom).withModule("bloom").withCommands(
			"BF.ADD seen:__rand_int__ __rand_int__", "BF.EXISTS seen:__rand_int__ __rand_int__",
			setup("times", "redis.call('TDIGEST.CREATE', 'times') "+
				"for i = 1, 10000 do redis.call('TDIGEST.ADD', 'times', i) end"),
			"TDIGEST.QUANTILE times 0.99"),
		bench("timeseries/writes", redis, oneNode, shortRounds,
			"--flush --pipelines 16 --workloads TS.ADD,TS.ADD-RULE,TS.MADD").withModule("timeseries"),
		bench("timeseries/reads", redis, oneNode, shortRounds, "--flush --pipelines 1",
			"--workloads TS.RANGE,TS.RANGE-AVG,TS.MRANGE,TS.MRANGE-AVG,TS.MGET").withModule("timeseries"),
	}
	// Each suite gets new servers, because its index would otherwise reuse the memory of the previous one.
	for _, suite := range search.Suites() {
		runs = append(runs, bench("search/"+suite.Name, redis, oneNode, "--workloads", suite.Name,
			"--rounds 7 --duration 100ms --clients 8 --settle 2s --documents 30000 --vectors 5000",
			"--wordnet /usr/share/wordnet --fashion-mnist /usr/share/datasets/fashion-mnist").withModule("search"))
	}
	return runs
}
