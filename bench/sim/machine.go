package sim

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/sim/memnet"
	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Every node listens on the same ports, because each has its own host.
const (
	ClientPort      = 6379
	ClusterModePort = 6380
	GossipPort      = 7946
	ActorPort       = 8609
	PeerPort        = 8729
)

// dataDir is the --dir of a node that has one.
const dataDir = "/data"

// restartDelay is how long a machine waits before it restarts a process that has failed, as a service manager does.
const restartDelay = time.Second

// NodeConfig describes one process of a node. Its fields correspond to those of server.Config and server.ClusterConfig.
type NodeConfig struct {
	Name, Host, Zone  string
	MaxMemory         string
	Join              []string
	Expect            int
	Slots             *topology.Slots
	ReplicationFactor int
	Witness           bool
	AutoSplit         bool
	Placement         string
	Dir, Sync         string // both are empty if the node keeps nothing on disk
	Network           network.Network
	Disk              vfs.Disk
	Clock             *clock.Clock
	Logger            *slog.Logger
	Store             objectstore.Store // holds the backup archive; nil if backups are off
	// SharedLoops is the number of event loops that all connections share, or 0 if each has its own.
	SharedLoops int
	// IterationTime is the duration of an iteration of a shared event loop. If iterations took no time, the commands of
	// different clients would never arrive in the same one.
	IterationTime time.Duration
	// MoveTimePerByte is how long a move works on each byte that it sends.
	MoveTimePerByte time.Duration
	// Stall returns how long the calling part of the node must block before it continues, which is usually 0.
	Stall func(Part) time.Duration
	// CPUTime returns the time that the node has used of its one core. It advances only while a fault says so.
	CPUTime func() time.Duration
	// Observed must be updated at every tick of the node.
	Observed *Observations
	// Terminate is closed when the node must shut down gracefully, as it does after SIGTERM.
	Terminate <-chan struct{}
}

// RunNode runs a node as the binary does, and returns when the binary would exit. Once ctx is done, the node has lost
// its network and its disk and must stop at once. The caller supplies this function, because this package may not
// import cmd/server.
type RunNode func(ctx context.Context, n NodeConfig) error

// machine is a host with a disk and a clock. It runs at most one process at a time.
type machine struct {
	cluster   *cluster
	name      string
	zone      string
	maxMemory string
	witness   bool
	ephemeral bool // the node has no --dir, although the scenario has a sync policy
	host      *memnet.Host
	disk      *vfs.Memory
	boots     int
	offset    time.Duration // of the wall clock
	drift     float64
	process   *process // nil while the node is stopped
}

// process is a node's process, including the restarts that follow its failures.
type process struct {
	network   *memnet.Process
	clock     *clock.Simulated
	kill      context.CancelFunc
	terminate chan struct{}
	exited    chan struct{}
	// unsupervised is set if the node must stay down once it has exited by itself.
	unsupervised atomic.Bool
	stall        atomic.Pointer[stall] // a stall that has not begun yet, or nil
	cpuTime      atomic.Int64          // in nanoseconds
}

func (m *machine) String() string { return m.name }

func (m *machine) addr(port int) string {
	return net.JoinHostPort(m.host.IP().String(), strconv.Itoa(port))
}

// start starts the node. expect is the value of --bootstrap-expect.
func (m *machine) start(expect int) {
	c := m.cluster
	ctx, kill := context.WithCancel(context.Background())
	p := &process{
		network: m.host.Start(), clock: clock.NewSimulated(fmt.Sprint(m.name, "-", m.boots)),
		kill: kill, terminate: make(chan struct{}), exited: make(chan struct{}),
	}
	m.process = p
	m.setClock(m.offset, m.drift)
	n := NodeConfig{
		Name: m.name, Host: m.host.IP().String(), Zone: m.zone, MaxMemory: m.maxMemory, Expect: expect, Slots: c.slots,
		ReplicationFactor: c.scenario.ReplicationFactor, Witness: m.witness, AutoSplit: c.scenario.autoSplit,
		Network: p.network, Disk: m.disk.Disk(), Clock: p.clock.Clock(),
		Logger: c.journal.nodeLogger(ctx, m.name), Terminate: p.terminate,
		SharedLoops: c.sharedLoops, Stall: p.beginStall,
		CPUTime:   func() time.Duration { return time.Duration(p.cpuTime.Load()) },
		Placement: cmp.Or(c.scenario.placement, "sparse"), Observed: &c.observed,
		IterationTime: cmp.Or(c.scenario.iterationTime, time.Millisecond), MoveTimePerByte: c.scenario.moveTimePerByte,
	}
	for _, seed := range c.machines {
		n.Join = append(n.Join, seed.addr(GossipPort))
	}
	if c.scenario.Sync != "" && !m.ephemeral {
		n.Dir, n.Sync = dataDir, c.scenario.Sync
	}
	if c.store != nil {
		n.Store = storeClient{c.store, ctx}
	}
	c.processes.Go(func() {
		defer close(p.exited)
		p.supervise(ctx, c.runNode, n)
	})
}

// supervise runs a node until it is killed or terminated, and restarts it if it exits for any other reason.
func (p *process) supervise(ctx context.Context, run RunNode, n NodeConfig) {
	for {
		n.Logger.Info("process exited", "error", run(ctx, n))
		if p.unsupervised.Load() {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-n.Terminate:
			return
		case <-time.After(restartDelay):
		}
	}
}

// crash kills the process. Goroutines cannot be killed, so crash first takes away the network and the disk, and the
// node then stops in the background without any effect on the simulated world.
func (m *machine) crash() {
	m.host.Kill()
	m.disk.Crash()
	m.process.kill()
	m.process.clock.Resume()
	m.process = nil
}

// losePower turns the machine off. seed determines how much unsynced data survives.
func (m *machine) losePower(seed uint64) {
	m.host.PowerOff()
	m.disk.PowerLoss(seed)
	m.boots++
	m.crash()
}

// awaitExit waits for a node that is shutting down.
func (m *machine) awaitExit() {
	m.cluster.await(fmt.Sprint(m, " to shut down"), m.process.exited)
	m.crash()
}

func (m *machine) setClock(offset time.Duration, drift float64) {
	m.offset, m.drift = offset, drift
	if m.process != nil {
		m.process.clock.SetOffset(offset)
		m.process.clock.SetDrift(drift)
	}
}
