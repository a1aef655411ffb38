package load

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/load/search"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/load/workload"
)

// Names of the memory workloads.
const (
	MemoryFill = "fill" // RSS per key
	MemoryIdle = "idle" // RSS per idle connection, and CPU share
)

// Names of the workload groups.
const (
	allWorkloads = "all"        // the standard suite
	allTypes     = "types"      // the per-data-type workloads
	allCommands  = "commands"   // the workloads of less common commands
	allScripts   = "scripts"    // the workloads of Lua scripts
	allSeries    = "timeseries" // the workloads of time series
	allHotKeys   = "hot"        // the hot-key workloads
	allSearch    = "search"     // the workloads of the FT commands
)

// Kinds of peers. In this package, a peer is a server that the target is compared with. It is written as KIND=PATH,
// where PATH is its binary. All but PeerTroupe accept any binary that takes redis-server's options, and use
// defaultPeerBinary if PATH is omitted.
const (
	PeerRedis      = "redis"      // a single server
	PeerReplicated = "replicated" // a single primary and its replicas
	PeerCluster    = "cluster"    // a Redis Cluster of three primaries and their replicas
	PeerTroupe     = "troupe"     // another Troupe binary

	defaultPeerBinary = "redis-server"

	// plainPrefix before the kind exempts a peer from Config.Encrypt.
	plainPrefix = "plain:"
)

// Values of Config.Encrypt.
const (
	EncryptNone    = "none"
	EncryptServers = "servers" // the links between servers
	EncryptAll     = "all"     // also the links of clients
)

// parsePeer splits an element of Config.Peers into its kind and its binary.
func parsePeer(peer string) (kind, binary string, ok bool) {
	kind, binary, hasPath := strings.Cut(strings.TrimPrefix(peer, plainPrefix), "=")
	if !hasPath && kind != PeerTroupe {
		binary = defaultPeerBinary
	}
	known := slices.Contains([]string{PeerRedis, PeerReplicated, PeerCluster, PeerTroupe}, kind)
	return kind, binary, known && binary != ""
}

// Limits on the configuration.
const (
	// maxPipeline keeps one connection's requests and replies within the usual output buffer limits of servers. Deeper
	// pipelines do not improve throughput.
	maxPipeline = 10_000
	// maxClients is about the number of connections that one source address can open to one destination port.
	maxClients = 28_000
	// maxKeys keeps the data set within plausible memory sizes, and key numbers within their fixed width.
	maxKeys = 1_000_000_000
	// maxValueSize is small because each connection holds a copy of a whole pipeline; see maxPipelineBytes.
	maxValueSize = 16 << 20
	// maxPipelineBytes limits how much one connection sends at once.
	maxPipelineBytes = 64 << 20
	// maxThreads is far more than it takes to saturate any single server.
	maxThreads = 256
	// maxSkew is the exponent at which nearly every draw returns the first key.
	maxSkew = 10
	// maxAddrs limits the number of addresses that one run uses.
	maxAddrs = 256
	// maxTargetNodes is about the largest cluster that one machine can usefully start and measure.
	maxTargetNodes = 32
	// maxRate is far more than the steady-load driver can send.
	maxRate = 10_000_000
	// maxRTT stays well below the timeouts after which nodes suspect each other.
	maxRTT = 50 * time.Millisecond
)

// Config describes a benchmark run. DefaultConfig returns the defaults of the corresponding flags.
type Config struct {
	// Addrs holds the host:port of the server under test, or of several servers that form one store. Clients are spread
	// evenly across them.
	Addrs []string
	// SlotAware makes the target's clients query CLUSTER SLOTS and send each single-key command to the primary that
	// owns the key's slot. Multi-key commands go to any primary.
	SlotAware bool
	// HashTags gives all keys of a request the same hash tag, as Redis Cluster requires. It applies to the target and
	// to all peers.
	HashTags bool
	// TargetNodes is the size of a cluster to start with Launch and use as the target. If it is 0, the target is
	// already running.
	TargetNodes int
	// Persist gives those nodes, and those of a PeerTroupe, a log on disk.
	Persist bool
	// Placement is the setting placement of those nodes, and of those of a PeerTroupe.
	Placement string
	// Gateways is the number of the TargetNodes that clients connect to, or 0 for all of them. It also applies to a
	// PeerTroupe. CPU time and memory are still summed over all nodes.
	Gateways int
	// RTT is the time that has been added to every round trip. The caller adds it, by running this process under
	// delay.Run. The run fails if a server responds faster.
	RTT time.Duration
	// Encrypt selects the links that use TLS, in the target and in every peer that does not begin with "plain:".
	Encrypt string
	// Launch describes how nodes are started. A PeerTroupe is started the same way, with a different program.
	Launch target.Launch
	// Username and Password are used to authenticate. An empty Password skips authentication, and an empty Username
	// means the default user.
	Username, Password string
	// TargetPID is the process ID of the server on this machine. If it is 0, the ID is taken from INFO.
	TargetPID int

	// Workloads lists the workloads to run. Each element is a name returned by the Workloads function, "all" for the
	// standard suite, or one of the groups "types", "commands", "scripts", "timeseries", "hot" and "search". The memory
	// workloads "fill" and "idle" always run first, and the hot-key and search workloads last.
	Workloads []string
	// Commands lists single-command workloads in the syntax of workload.Custom. They run after Workloads.
	Commands []string
	// Apps lists the paths of programs that run a job queue, as hotkey.App describes. They count as hot-key workloads.
	Apps []string
	// Pipelines lists the pipeline depths, that is, how many requests are sent before replies are read. Every workload
	// runs at every depth, except that the hot-key and search workloads do not pipeline.
	Pipelines []int
	// Keys is the number of distinct keys, fields or members.
	Keys int
	// Collections is the number of lists, hashes, sets and sorted sets that the elements are spread across.
	Collections int
	// ValueSize is the length of values in bytes.
	ValueSize int
	// Clients is the number of connections.
	Clients int
	// Threads is the number of event loops that send the load.
	Threads int
	// Skew is the exponent of the Zipf distribution of keys. 0 is uniform, and 0.99 is the customary skewed value.
	Skew float64
	// Seed makes keys and values reproducible.
	Seed uint64
	// Search chooses the documents of the search workloads.
	Search search.Options

	// Rounds is the number of measured rounds for each workload and pipeline depth.
	Rounds int
	// Warmup is the number of unmeasured rounds that run before the measured rounds.
	Warmup int
	// Requests is the number of requests in a round. If it is 0, a round lasts for Duration.
	Requests int
	// Duration is the length of a round when Requests is 0.
	Duration time.Duration

	// Flush deletes all data on the target before each workload. Without it, the target must be empty at the start.
	Flush bool
	// KeepKeys leaves the run's keys on the target. By default they are deleted at the end.
	KeepKeys bool
	// Peers lists the servers to start and compare with the target, such as "redis" or "cluster=PATH".
	Peers []string
	// PeerReplicas is the number of replicas of each primary in a PeerReplicated or a PeerCluster.
	PeerReplicas int
	// PeerModules lists the absolute paths of the modules that a PeerRedis loads.
	PeerModules []string

	// FillKeys is the number of 16-byte keys that "fill" writes, and FillValueSize is the size of their values in
	// bytes.
	FillKeys, FillValueSize int
	// IdleClients is the number of connections that "idle" opens.
	IdleClients int
	// IdleDuration is how long "idle" measures the server's CPU usage.
	IdleDuration time.Duration
	// Settle is how long to let a server's memory usage settle before reading it.
	Settle time.Duration

	// WatchLatency replaces the rounds with a steady load that lasts for Duration, and reports latency and errors every
	// second.
	WatchLatency bool
	// Rate is the target rate of the steady load in requests per second. 0 means unthrottled.
	Rate int

	// Out is the path of the JSON report. If it is empty, no report is written.
	Out string
	// Chart is the path of the chart, ending in .svg, .html or .htm. If it is empty, no chart is written.
	Chart string
}

// placementSparse is the default of Config.Placement, so that a benchmark measures the work across nodes.
const placementSparse = "sparse"

// DefaultConfig returns a configuration that briefly measures each workload of the standard suite, without peers. The
// key and client counts are typical of redis-benchmark runs.
func DefaultConfig() Config {
	return Config{
		Addrs:         []string{"127.0.0.1:6379"},
		Encrypt:       EncryptNone,
		Placement:     placementSparse,
		Workloads:     []string{"all"},
		Pipelines:     []int{1, 16},
		Keys:          1_000_000,
		Collections:   1000,
		ValueSize:     64,
		Clients:       50,
		Threads:       1,
		Seed:          1,
		Search:        search.Options{Documents: 120_000, Vectors: 10_000},
		Rounds:        3,
		Warmup:        1,
		Duration:      500 * time.Millisecond,
		PeerReplicas:  topology.DefaultReplicationFactor - 1,
		FillKeys:      1_000_000,
		FillValueSize: 32,
		IdleClients:   5000, // half the default maxclients
		IdleDuration:  5 * time.Second,
		Settle:        3 * time.Second,
	}
}

// Workloads returns the names of all individual workloads that Config.Workloads accepts.
func Workloads() []string {
	return slices.Concat(workload.Names(), workload.TypeNames(), workload.CommandNames(), workload.ScriptNames(),
		workload.TimeSeriesNames(), hotKeyNames(), searchNames(), []string{MemoryFill, MemoryIdle})
}

// Validate returns all problems with the configuration. Each error names the flag and the values that it accepts.
func (c *Config) Validate() error {
	return errors.Join(c.validateTarget(), c.validatePeers(), c.validateLoad(), c.validateRounds(), c.validateWatch(),
		c.validateMemory(), c.validateHotKeys(), c.validateSearch(), c.validateNetwork())
}

func (c *Config) validateNetwork() error {
	switch {
	case c.RTT < 0 || c.RTT > maxRTT:
		return fmt.Errorf("--rtt %v: must be between 0 and %v", c.RTT, maxRTT)
	case c.RTT > 0 && c.TargetNodes == 0:
		return errors.New("--rtt requires --target-cluster, because a running server's links cannot be delayed")
	case !slices.Contains([]string{EncryptNone, EncryptServers, EncryptAll}, c.Encrypt):
		return fmt.Errorf("--encrypt %q: expected none, servers or all", c.Encrypt)
	case c.Encrypt != EncryptNone && c.TargetNodes == 0:
		return errors.New("--encrypt requires --target-cluster")
	case c.Encrypt == EncryptAll && len(c.Apps) > 0:
		return errors.New("--app connects without TLS; use --encrypt servers instead of all")
	}
	return nil
}

func (c *Config) validateTarget() error {
	var errs []error
	if n := len(c.Addrs); (n == 0 && c.TargetNodes == 0) || n > maxAddrs {
		errs = append(errs, fmt.Errorf("got %d addresses, expected 1 to %d", n, maxAddrs))
	}
	for i, addr := range c.Addrs {
		if _, port, err := net.SplitHostPort(addr); err != nil || port == "" {
			errs = append(errs, fmt.Errorf("address %q: expected host:port, such as 127.0.0.1:6379", addr))
		}
		if slices.Contains(c.Addrs[:i], addr) {
			errs = append(errs, fmt.Errorf("address %q: listed more than once", addr))
		}
	}
	if c.TargetNodes < 0 || c.TargetNodes > maxTargetNodes {
		errs = append(errs, fmt.Errorf("--target-cluster %d: must be between 1 and %d, or 0 to benchmark a "+
			"running server", c.TargetNodes, maxTargetNodes))
	}
	if c.Placement != placementSparse && c.TargetNodes == 0 {
		errs = append(errs, errors.New("--placement requires --target-cluster"))
	}
	if c.Persist && c.TargetNodes == 0 {
		errs = append(errs, errors.New("--persist requires --target-cluster"))
	}
	switch {
	case c.Gateways == 0:
	case c.TargetNodes == 0:
		errs = append(errs, errors.New("--gateways requires --target-cluster; for a running cluster, list the "+
			"gateways in --addrs"))
	case c.Gateways < 0 || c.Gateways > c.TargetNodes:
		errs = append(errs, fmt.Errorf("--gateways %d: must be between 1 and %d, or 0 for all nodes",
			c.Gateways, c.TargetNodes))
	case c.SlotAware:
		errs = append(errs, errors.New("--gateways cannot be combined with --slot-aware, whose clients connect to "+
			"every primary"))
	}
	if c.TargetPID < 0 {
		errs = append(errs, fmt.Errorf("--target-pid %d: must be a process ID, or 0 to detect it", c.TargetPID))
	}
	if c.TargetPID > 0 && (len(c.Addrs) > 1 || c.TargetNodes > 0) {
		errs = append(errs, errors.New("--target-pid applies only to a single server; the processes of a cluster are "+
			"detected automatically"))
	}
	if c.Username != "" && c.Password == "" {
		errs = append(errs, errors.New("--user requires --pass"))
	}
	return errors.Join(append(errs, report.CheckChartPath(c.Chart))...)
}

func (c *Config) validatePeers() error {
	var errs []error
	if limit := topology.MaxReplicationFactor - 1; c.PeerReplicas < 0 || c.PeerReplicas > limit {
		errs = append(errs, fmt.Errorf("--peer-replicas %d: must be between 0 and %d", c.PeerReplicas, limit))
	}
	for i, name := range c.Peers {
		if _, _, ok := parsePeer(name); !ok {
			errs = append(errs, fmt.Errorf(
				"--peer %q: expected redis[=PATH], replicated[=PATH], cluster[=PATH] or troupe=PATH", name))
		}
		if slices.Contains(c.Peers[:i], name) {
			errs = append(errs, fmt.Errorf("--peer %q: listed more than once", name))
		}
	}
	return errors.Join(errs...)
}

func (c *Config) validateWatch() error {
	var errs []error
	if c.Rate < 0 || c.Rate > maxRate {
		errs = append(errs,
			fmt.Errorf("--rate %d: must be at most %d requests per second, or 0 for unthrottled", c.Rate, maxRate))
	}
	if !c.WatchLatency {
		if c.Rate != 0 {
			errs = append(errs, errors.New("--rate requires --watch-latency; benchmark rounds are always unthrottled"))
		}
		return errors.Join(errs...)
	}
	if len(c.Peers) > 0 {
		errs = append(errs, errors.New("--watch-latency cannot be combined with --peer"))
	}
	if c.Chart != "" {
		errs = append(errs, errors.New("--watch-latency cannot be combined with --chart; use --out"))
	}
	if c.Requests > 0 || c.Duration <= 0 {
		errs = append(errs,
			errors.New("--watch-latency requires a positive --duration and cannot be combined with --requests"))
	}
	for _, name := range c.Workloads {
		if strings.EqualFold(name, MemoryFill) || strings.EqualFold(name, MemoryIdle) {
			errs = append(errs,
				fmt.Errorf("--workloads %s measures only memory and cannot be combined with --watch-latency", name))
		}
	}
	return errors.Join(errs...)
}

func (c *Config) validateLoad() error {
	var errs []error
	check := func(flag string, value, low, high int) {
		if value < low || value > high {
			errs = append(errs, fmt.Errorf("--%s %d: must be between %d and %d", flag, value, low, high))
		}
	}
	check("keys", c.Keys, 1, maxKeys)
	check("collections", c.Collections, 1, maxKeys)
	check("value-size", c.ValueSize, 0, maxValueSize)
	check("clients", c.Clients, 1, maxClients)
	check("threads", c.Threads, 1, maxThreads)
	if !(c.Skew >= 0 && c.Skew <= maxSkew) { // the negation also rejects NaN
		errs = append(errs,
			fmt.Errorf("--skew %v: must be a Zipf exponent between 0 (uniform) and %d", c.Skew, maxSkew))
	}
	if len(c.Pipelines) == 0 {
		errs = append(errs, errors.New("--pipelines: at least one number is required"))
	}
	for _, p := range c.Pipelines {
		check("pipelines", p, 1, maxPipeline)
		if sent := p * workload.KeysPerMulti * c.ValueSize; p > 0 && sent > maxPipelineBytes {
			errs = append(errs, fmt.Errorf("--pipelines %d with --value-size %d: a connection would send up to %d "+
				"bytes at once; the limit is %d", p, c.ValueSize, sent, maxPipelineBytes))
		}
	}
	if len(c.Workloads)+len(c.Commands)+len(c.Apps) == 0 {
		errs = append(errs, errors.New("--workloads: at least one name is required, such as all"))
	}
	for _, text := range c.Commands {
		if _, err := workload.Custom(text, workload.Shape{}); err != nil {
			errs = append(errs, fmt.Errorf("--command: %w", err))
		}
	}
	known := append(Workloads(), allWorkloads, allTypes, allCommands, allScripts, allSeries, allHotKeys, allSearch)
	for _, name := range c.Workloads {
		if !containsFold(known, name) {
			errs = append(errs, fmt.Errorf("--workloads %q: expected any of %s", name, strings.Join(known, ", ")))
		}
	}
	return errors.Join(errs...)
}

func (c *Config) validateRounds() error {
	var errs []error
	if c.Rounds < 1 {
		errs = append(errs, fmt.Errorf("--rounds %d: must be at least 1", c.Rounds))
	}
	if c.Warmup < 0 {
		errs = append(errs, fmt.Errorf("--warmup %d: must not be negative", c.Warmup))
	}
	if c.Requests < 0 {
		errs = append(errs, fmt.Errorf("--requests %d: must be positive, or 0 to measure for --duration", c.Requests))
	}
	if c.Requests == 0 && c.Duration <= 0 {
		errs = append(errs,
			fmt.Errorf("--duration %v: must be positive, such as 2s, unless --requests is set", c.Duration))
	}
	return errors.Join(errs...)
}

func (c *Config) validateMemory() error {
	var errs []error
	if c.FillKeys < 1 || c.FillKeys > maxKeys {
		errs = append(errs, fmt.Errorf("--fill-keys %d: must be between 1 and %d", c.FillKeys, maxKeys))
	}
	if c.FillValueSize < 0 || c.FillValueSize > maxValueSize {
		errs = append(errs, fmt.Errorf("--fill-value-size %d: must be between 0 and %d", c.FillValueSize, maxValueSize))
	}
	if c.IdleClients < 1 || c.IdleClients > maxClients {
		errs = append(errs, fmt.Errorf("--idle-clients %d: must be between 1 and %d", c.IdleClients, maxClients))
	}
	if c.IdleDuration <= 0 || c.Settle < 0 {
		errs = append(errs, fmt.Errorf("--idle-duration %v, --settle %v: expected positive durations such as 5s",
			c.IdleDuration, c.Settle))
	}
	return errors.Join(errs...)
}

// plan returns the timed workloads in the given order without duplicates, and reports which memory workloads were
// requested. It leaves out the hot-key and search workloads.
func (c *Config) plan(shape workload.Shape) (timed []workload.Workload, fill, idle bool, err error) {
	var names []string
	for _, name := range c.Workloads {
		switch strings.ToLower(name) {
		case allWorkloads:
			names = append(names, workload.Names()...)
		case allTypes:
			names = append(names, workload.TypeNames()...)
		case allCommands:
			names = append(names, slices.DeleteFunc(workload.CommandNames(), func(name string) bool {
				return name == "AROP" // Most peers have no arrays, and the error would end the run.
			})...)
		case allScripts:
			names = append(names, workload.ScriptNames()...)
		case allSeries:
			names = append(names, workload.TimeSeriesNames()...)
		case allHotKeys, allSearch:
		case MemoryFill:
			fill = true
		case MemoryIdle:
			idle = true
		default:
			names = append(names, strings.ToUpper(name))
		}
	}
	for i, name := range names {
		if slices.Contains(names[:i], name) || containsFold(append(hotKeyNames(), searchNames()...), name) {
			continue
		}
		w, err := workload.ByName(name, shape)
		if err != nil {
			return nil, false, false, err
		}
		timed = append(timed, w)
	}
	for _, text := range c.Commands {
		w, err := workload.Custom(text, shape)
		if err != nil {
			return nil, false, false, err
		}
		timed = append(timed, w)
	}
	return timed, fill, idle, nil
}

// shape returns the part of the configuration that determines the keys and values.
func (c *Config) shape() workload.Shape {
	return workload.Shape{
		Keys: uint64(c.Keys), Collections: uint64(c.Collections), ValueSize: c.ValueSize, Seed: c.Seed,
	}
}
