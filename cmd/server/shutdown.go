package server

import (
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/coordinator/cluster/lifecycle"
)

// Shutdown starts a shutdown and returns without waiting for it. The node hands its shards off to other nodes, or saves
// its keys if it is the last node, and then closes the Done channel. If now is set, Done is closed immediately, and
// data that is neither persisted nor replicated is lost.
func (n *Node) Shutdown(now bool) {
	n.shutdown.Begin(lifecycle.ShutdownOptions{Now: now, NoSave: now, Force: true}, nil)
}

// ShutdownOnSignal is like Shutdown, but takes its options from the named setting, shutdown-on-sigint or
// shutdown-on-sigterm.
func (n *Node) ShutdownOnSignal(setting string) {
	hasOption := func(option string) bool {
		return slices.Contains(strings.Fields(n.Settings.Value(setting)), option)
	}
	n.shutdown.Begin(lifecycle.ShutdownOptions{
		Now: hasOption("now"), Save: hasOption("save"), NoSave: hasOption("nosave"),
		Force: !hasOption("safe") || hasOption("force"), IgnoreSaveError: hasOption("force"),
	}, nil)
}

// Done returns a channel that is closed when the node must stop. The caller must then call Stop.
func (n *Node) Done() <-chan struct{} { return n.shutdown.Done() }

// ShutdownElapsed returns how long the current shutdown has been running; see lifecycle.Shutdown.Elapsed.
func (n *Node) ShutdownElapsed() time.Duration { return n.shutdown.Elapsed() }

// ShutdownLoss returns an error if the shutdown had to abandon keys; see lifecycle.Shutdown.Loss.
func (n *Node) ShutdownLoss() error { return n.shutdown.Loss() }

// shutDownAfterFailure shuts the node down gracefully and makes Err return the cause.
func (n *Node) shutDownAfterFailure(cause error) {
	n.failure.CompareAndSwap(nil, &cause)
	n.Shutdown(false)
}

// stopAfterFailure is like shutDownAfterFailure, for a node that can no longer hand off its shards.
func (n *Node) stopAfterFailure(cause error) {
	n.failure.CompareAndSwap(nil, &cause)
	n.Shutdown(true)
}

// Err returns the failure that made the node shut itself down, or nil if there was none.
func (n *Node) Err() error {
	if cause := n.failure.Load(); cause != nil {
		return *cause
	}
	return nil
}

// DiskHung reports whether the node's disk does not respond. Stop then waits until it does.
func (n *Node) DiskHung() bool { return n.storage.Hung() }

// releaseClientsIfBlocked disconnects the clients of a node that may take indefinitely to stop, so that they can try
// another node, and takes it out of the quorum. The node must have been replaced, because other nodes take a closed
// connection to mean that its requests can no longer take effect.
func (n *Node) releaseClientsIfBlocked() {
	replaced := n.driver != nil && (n.shutdown.Superseded() || n.shutdown.NeededDiskSpace() > 0)
	if replaced && (n.storage.Hung() || n.Watchdog.Stall().TimedOut) {
		n.driver.Sever()
		n.listeners.Close()
		n.cluster.Withdraw()
	}
}

// clientControl implements lifecycle.Clients.
type clientControl struct{ n *Node }

func (c clientControl) Disconnect() {
	c.n.refuseClients()
	c.Drain()
}

func (c clientControl) Drain() { c.n.Server.DrainClients() }

func (c clientControl) Resume() { c.n.Server.ResumeAccepting() }

// RejoinConfig reports whether a stopped node should restart, because its shards were failed over or its disk was
// bad. If so, it returns a configuration that reuses the node's ports and adds all known members as seeds.
func (n *Node) RejoinConfig(cfg Config) (Config, bool) {
	neededDiskSpace := n.shutdown.NeededDiskSpace()
	if !n.shutdown.Superseded() && neededDiskSpace == 0 {
		return cfg, false
	}
	l := n.listeners
	cfg.Port, cfg.ClusterModePort, cfg.PortExplicit = l.Addr.Port, l.ClusterModeAddr.Port, true
	if !l.FixedPort {
		cfg.DerivedPorts = nil
	}
	if l.ClusterModeAddr == l.Addr || l.ClusterModeAddr.Port == l.TLSPort {
		cfg.ClusterModePort = 0
	}
	cfg.Settings = n.withCurrentTLS(cfg.Settings)
	c := *cfg.Cluster
	topo := n.cluster.Topology()
	if me := topo.LocalMember(); me != nil {
		c.PeerPort, c.GossipPort, c.ActorPort = me.PeerPort, me.GossipPort, me.ActorPort
	}
	c.Join = slices.Clone(c.Join)
	for i := range topo.Members {
		if m := &topo.Members[i]; m.Number != topo.Self {
			c.Join = append(c.Join, net.JoinHostPort(m.Host, strconv.Itoa(m.GossipPort)))
		}
	}
	c.Expect, c.rejoining = 0, true // the cluster already exists
	c.NeededDiskSpace, c.memoryLog = neededDiskSpace, n.cluster.MemoryLog()
	cfg.Cluster = &c
	return cfg, true
}
