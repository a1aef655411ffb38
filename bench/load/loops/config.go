package loops

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/bench/load/workload"
)

// Config describes a run. Its fields are the flags of `troupe bench loops`.
type Config struct {
	Binary    string        // the Troupe executable
	Loops     int           // event loops of the node under test, and nodes of the control
	Shards    int           // shards of the node under test; 0 leaves the choice to the node
	Workloads []string      // a subset of Workloads()
	Pipeline  int           // requests that a connection sends before it reads
	Keys      int           // distinct keys on each node
	Duration  time.Duration // length of a round
	Rounds    int           // measured rounds per workload, after one warm-up round
}

// DefaultConfig returns the defaults of the flags. Binary is left empty.
func DefaultConfig() Config {
	return Config{
		Loops: max(2, runtime.NumCPU()/2), Workloads: Workloads(), Pipeline: maxPipeline, Keys: 200_000,
		Duration: 500 * time.Millisecond, Rounds: 5,
	}
}

const (
	maxLoops = 128
	// maxPipeline keeps a pipeline's replies below the amount at which a node stops reading from a client. The client
	// reads only after it has sent the whole pipeline.
	maxPipeline = 1000
	// clientsPerLoop is enough for a loop to find input whenever it has served a client.
	clientsPerLoop = 4
	// loopsPerClientThread is the number of event loops that one thread of the client can keep busy.
	loopsPerClientThread = 4
	// valueSize is small, because the client's CPU time is mostly that of copying bytes.
	valueSize = 16
)

func (c *Config) validate() error {
	switch {
	case c.Loops < 2 || c.Loops > maxLoops:
		return fmt.Errorf("--loops %d: must be between 2 and %d", c.Loops, maxLoops)
	case c.Pipeline < 1 || c.Pipeline > maxPipeline:
		return fmt.Errorf("--pipeline %d: must be between 1 and %d", c.Pipeline, maxPipeline)
	case c.Keys < 1 || c.Keys > workload.MaxNumbers:
		return fmt.Errorf("--keys %d: must be between 1 and %d", c.Keys, workload.MaxNumbers)
	case c.Shards < 0:
		return fmt.Errorf("--shards %d: must not be negative", c.Shards)
	case c.Duration <= 0 || c.Rounds < 1:
		return errors.New("--duration and --rounds must be positive")
	}
	return nil
}

func (c *Config) shape() workload.Shape {
	return workload.Shape{Keys: uint64(c.Keys), Collections: 1, ValueSize: valueSize, Seed: 1}
}

// The workloads that only this benchmark has.
const (
	computedKeys = "EVAL-COMPUTED"
	loggedSet    = "SET-DIR"
)

// Workloads returns the names that Config.Workloads accepts.
func Workloads() []string {
	return []string{"GET", "SET", "MGET", "MSET", "EVAL", computedKeys, loggedSet}
}

// load is a workload, and the kind of node that it runs on.
type load struct {
	workload.Workload
	persistent bool // the nodes have a --dir, so they log every change
}

// loads returns the configured workloads.
func (c *Config) loads() (loads []load, err error) {
	for _, name := range c.Workloads {
		var l load
		switch name = strings.ToUpper(name); {
		case name == computedKeys:
			l.Request = [][]string{append([]string{
				"EVAL", "for i = 1, #ARGV do redis.call('INCR', 'counter:' .. ARGV[i]) end", "0",
			}, slices.Repeat([]string{workload.KeyPlaceholder}, 8)...)}
		case name == loggedSet:
			l.Workload, err = workload.ByName("SET", c.shape())
			l.persistent = true
		case slices.Contains(Workloads(), name):
			l.Workload, err = workload.ByName(name, c.shape())
		default:
			err = fmt.Errorf("unknown workload %q; available workloads: %s", name, strings.Join(Workloads(), ", "))
		}
		if err != nil {
			return nil, err
		}
		l.Name = name
		loads = append(loads, l)
	}
	return loads, nil
}
