package main

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/load/workload"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// The elements of Config.Workloads that are not commands.
const (
	Idle    = "idle" // is always measured; naming it alone selects nothing else
	Join    = "join"
	Failure = "failure" // implies Join, because the failure follows it
)

// The elements of Config.Gateways.
const (
	OneGateway  = "one"
	AllGateways = "all"
)

// Limits on the configuration.
const (
	// MaxNodes is about the largest cluster that one machine can usefully start and measure.
	MaxNodes = 64
	// maxPipeline and maxClients keep the replies to INFO, which are the largest, within the nodes' output buffers.
	maxPipeline = 1000
	maxClients  = 5000
	// maxKeys keeps the keys of the commands within a few gigabytes, and maxFillKeys keeps one node's data within one.
	maxKeys     = 10_000_000
	maxFillKeys = 1_000_000
)

// Config describes a run. DefaultConfig returns the defaults of the corresponding flags.
type Config struct {
	// Binaries lists the Troupe executables to measure. Each size is measured with all of them before the next.
	Binaries []string
	// Sizes lists the numbers of nodes.
	Sizes []int
	// Shards is the number of shards. If it is 0, a cluster has four for each node, and at least 16.
	Shards int

	// Workloads lists what to measure. Each element is Idle, Join, Failure, or one of CommandNames. A command's name
	// may be followed by a colon and a pipeline depth, which is otherwise 1.
	Workloads []string
	// Gateways lists the ways in which the clients connect: OneGateway, AllGateways or both.
	Gateways []string
	// Clients is the number of connections.
	Clients int
	// Keys is the number of distinct keys that the commands use.
	Keys int
	// FillKeys is the number of keys per node that the cluster holds during the join and the failure.
	FillKeys int

	// Duration is the length of a round.
	Duration time.Duration
	// Rounds is the number of measured rounds of each load. One unmeasured round precedes them.
	Rounds int
	// IdleDuration is how long the idle cluster is measured.
	IdleDuration time.Duration

	// Out is the path of the JSON report, and Chart is that of the chart, ending in .svg, .html or .htm. An empty path
	// means that the file is not written.
	Out, Chart string
}

// DefaultConfig returns a configuration that takes about five minutes. The caller must set Binaries.
func DefaultConfig() Config {
	return Config{
		Sizes: []int{3, 6, 12, 24},
		Workloads: []string{
			"GET", "GET:16", "SET", "SET:16", "MSET", "EVAL", "DBSIZE", "PUBLISH", "INFO", Join, Failure,
		},
		Gateways:     []string{OneGateway, AllGateways},
		Clients:      48, // spreads evenly over each of the default sizes
		Keys:         100_000,
		FillKeys:     10_000,
		Duration:     600 * time.Millisecond,
		Rounds:       3,
		IdleDuration: 5 * time.Second, // covers one of the leader's checks for alerts
	}
}

// plan is what a run measures on each cluster, in addition to its idle cost.
type plan struct {
	loads         []load
	join, failure bool
}

// load is a workload, and the way in which clients send it.
type load struct {
	report.Load
	workload workload.Workload
}

// plan validates the configuration. Its error lists all problems, each with the flag and the values that it accepts.
func (c *Config) plan() (plan, error) {
	p, err := c.parseWorkloads()
	errs := []error{err, c.validateBinaries(), report.CheckChartPath(c.Chart)}
	check := func(flag string, value, low, high int) {
		if value < low || value > high {
			errs = append(errs, fmt.Errorf("--%s %d: must be between %d and %d", flag, value, low, high))
		}
	}
	check("clients", c.Clients, 1, maxClients)
	check("keys", c.Keys, 1, maxKeys)
	check("fill-keys", c.FillKeys, 1, maxFillKeys)
	if len(c.Sizes) == 0 {
		errs = append(errs, errors.New("--sizes: at least one number of nodes is required"))
	}
	largest := 0
	for i, n := range c.Sizes {
		check("sizes", n, 1, MaxNodes)
		if slices.Contains(c.Sizes[:i], n) {
			errs = append(errs, fmt.Errorf("--sizes %d: listed more than once", n))
		} else if n <= MaxNodes {
			largest = max(largest, n)
		}
	}
	if c.Shards != 0 && (c.Shards <= largest || c.Shards > catalog.MaxShards) {
		errs = append(errs, fmt.Errorf("--shards %d: must be between %d and %d, so that every node gets a shard, "+
			"including one that joins", c.Shards, largest+1, catalog.MaxShards))
	}
	if c.Clients < largest && slices.ContainsFunc(p.loads, func(l load) bool { return !l.OneGateway }) {
		errs = append(errs, fmt.Errorf("--clients %d: must be at least %d to use all gateways of the largest cluster",
			c.Clients, largest))
	}
	if c.Rounds < 1 {
		errs = append(errs, fmt.Errorf("--rounds %d: must be at least 1", c.Rounds))
	}
	if c.Duration <= 0 {
		errs = append(errs, fmt.Errorf("--duration %v: must be positive, such as 2s", c.Duration))
	}
	if c.IdleDuration <= 0 {
		errs = append(errs, fmt.Errorf("--idle-duration %v: must be positive, such as 5s", c.IdleDuration))
	}
	return p, errors.Join(errs...)
}

func (c *Config) validateBinaries() error {
	var errs []error
	if n := len(c.Binaries); n == 0 || n > report.MaxBuilds {
		errs = append(errs, fmt.Errorf("--binary: got %d binaries, expected 1 to %d", n, report.MaxBuilds))
	}
	for _, path := range c.Binaries {
		if _, err := exec.LookPath(path); err != nil {
			errs = append(errs, fmt.Errorf("--binary %q: expected the path of a Troupe executable (%w)", path,
				errors.Unwrap(err)))
		}
	}
	return errors.Join(errs...)
}

// parseWorkloads returns the plan for Workloads and Gateways. It ignores duplicates.
func (c *Config) parseWorkloads() (p plan, err error) {
	var errs []error
	if len(c.Workloads) == 0 {
		errs = append(errs, fmt.Errorf("--workloads: at least one name is required, such as %s", Idle))
	}
	if len(c.Gateways) == 0 ||
		slices.ContainsFunc(c.Gateways, func(g string) bool { return g != OneGateway && g != AllGateways }) {
		errs = append(errs, fmt.Errorf("--gateways %q: expected %s, %s or both", strings.Join(c.Gateways, ","),
			OneGateway, AllGateways))
	}
	for _, text := range c.Workloads {
		switch strings.ToLower(text) {
		case Idle:
		case Join:
			p.join = true
		case Failure:
			p.join, p.failure = true, true
		default:
			l, err := c.parseLoad(text)
			errs = append(errs, err)
			for _, gateways := range c.Gateways {
				l.OneGateway = gateways == OneGateway
				if err == nil && !slices.ContainsFunc(p.loads, func(other load) bool { return other.Load == l.Load }) {
					p.loads = append(p.loads, l)
				}
			}
		}
	}
	return p, errors.Join(errs...)
}

// parseLoad parses NAME or NAME:DEPTH.
func (c *Config) parseLoad(text string) (l load, err error) {
	name, depth, hasDepth := strings.Cut(strings.ToUpper(text), ":")
	l.Load = report.Load{Workload: name, Pipeline: 1}
	if hasDepth {
		if l.Pipeline, err = strconv.Atoi(depth); err != nil || l.Pipeline < 1 || l.Pipeline > maxPipeline {
			return l, fmt.Errorf("--workloads %q: the pipeline depth must be between 1 and %d", text, maxPipeline)
		}
	}
	if i := slices.IndexFunc(keylessWorkloads, func(w workload.Workload) bool { return w.Name == name }); i >= 0 {
		l.workload = keylessWorkloads[i]
		return l, nil
	}
	if !slices.Contains(workload.Names(), name) {
		return l, fmt.Errorf("--workloads %q: expected any of %s, %s, %s or %s", text,
			strings.Join(CommandNames(), ", "), Idle, Join, Failure)
	}
	l.workload, err = workload.ByName(name, c.shape())
	return l, err
}

// channel is the channel of the PUBLISH workload, which has one subscriber.
const channel = "news"

// valueSize is the length of the commands' values and messages in bytes.
const valueSize = 64

// keylessWorkloads supplement the standard suite with commands that concern the whole cluster instead of a few keys.
var keylessWorkloads = []workload.Workload{
	{Name: "DBSIZE", Request: [][]string{{"DBSIZE"}}},
	{Name: "PUBLISH", Request: [][]string{{"PUBLISH", channel, workload.Shape{ValueSize: valueSize}.Value()}}},
	{Name: "INFO", Request: [][]string{{"INFO"}}},
}

// CommandNames returns the names of the commands that Config.Workloads accepts.
func CommandNames() []string {
	names := workload.Names()
	for _, w := range keylessWorkloads {
		names = append(names, w.Name)
	}
	return names
}

// shape returns the keys and values of the commands.
func (c *Config) shape() workload.Shape {
	const collections = 1000
	return workload.Shape{Keys: uint64(c.Keys), Collections: collections, ValueSize: valueSize, Seed: 1}
}

// shards returns the number of shards for a cluster of the given size.
func (c *Config) shards(nodes int) int {
	const perNode, least = 4, 16
	if c.Shards != 0 {
		return c.Shards
	}
	return max(perNode*nodes, least)
}
