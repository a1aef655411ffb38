package upstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/shard/engine"
)

// A master that has been replaced by a failover may not know it yet, so the role that it reports proves nothing. A
// switch therefore also consults the source's Sentinels and replicas. It blocks writes on each replica before checking
// that replica's role for the last time. Otherwise a replica could be promoted after the check and accept writes that
// the cluster would never receive.

const (
	// maxKnownServers limits how many replicas a node remembers, and how many Sentinels an import does.
	maxKnownServers = 1024
	// maxHelloBytes is the length of the longest Sentinel announcement that is parsed.
	maxHelloBytes = 1024
	// helloChannel is the pub/sub channel on which each Sentinel announces the current master every two seconds. The
	// announcements reach the import through the replication stream.
	helloChannel = "__sentinel__:hello"
	// helloTimeout is how long a switch waits for the Sentinels' announcements.
	helloTimeout = 5 * time.Second
	// replicaTimeout is how long a source's replica has to respond while the source's writes are paused.
	replicaTimeout = 3 * time.Second
)

// failoverInfo tracks the Sentinels of a source that is not a Redis Cluster.
type failoverInfo struct {
	mu     sync.Mutex
	hellos map[string]hello // the latest announcement of each Sentinel, by address
}

// hello is an announcement from a Sentinel.
type hello struct {
	master   string
	received time.Time
}

// knownReplicas holds the replicas that a node has seen at sources other than a Redis Cluster. It outlives imports,
// because a master stops listing a replica that has been promoted, which is exactly the one that a switch must find.
type knownReplicas struct {
	mu   sync.Mutex
	list []knownReplica // oldest first
}

type knownReplica struct{ source, addr string }

// addReplicas records the given replica addresses, and returns all that the node has recorded for the job's source.
func (j *job) addReplicas(addrs []string) (all []string) {
	known, source := &j.knownReplicas, j.record.Address()
	known.mu.Lock()
	defer known.mu.Unlock()
	for _, addr := range addrs {
		if r := (knownReplica{source, addr}); !slices.Contains(known.list, r) {
			known.list = append(known.list[max(0, len(known.list)+1-maxKnownServers):], r)
		}
	}
	for _, r := range known.list {
		if r.source == source {
			all = append(all, r.addr)
		}
	}
	return all
}

// observe records a command from the replication stream if it is a Sentinel's announcement.
func (fi *failoverInfo) observe(args [][]byte) {
	if len(args) != 3 || string(args[1]) != helloChannel || !engine.IsKeyword(args[0], "PUBLISH") ||
		len(args[2]) > maxHelloBytes {
		return
	}
	const host, port, masterHost, masterPort, fieldCount = 0, 1, 5, 6, 8
	fields := strings.Split(string(args[2]), ",")
	if len(fields) != fieldCount {
		return
	}
	sentinel := net.JoinHostPort(fields[host], fields[port])
	fi.mu.Lock()
	defer fi.mu.Unlock()
	if fi.hellos == nil {
		fi.hellos = map[string]hello{}
	}
	if _, known := fi.hellos[sentinel]; known || len(fi.hellos) < maxKnownServers {
		fi.hellos[sentinel] = hello{net.JoinHostPort(fields[masterHost], fields[masterPort]), time.Now()}
	}
}

// announcements returns the latest announcement of each Sentinel that has been heard from after the given time.
func (fi *failoverInfo) announcements(after time.Time) map[string]hello {
	fi.mu.Lock()
	defer fi.mu.Unlock()
	found := maps.Clone(fi.hellos)
	maps.DeleteFunc(found, func(_ string, h hello) bool { return !h.received.After(after) })
	return found
}

// listedReplicas returns the replica addresses in an INFO reply. It omits replicas with port 0, which is how a Troupe
// import appears.
func listedReplicas(info map[string]string) (addrs []string) {
	for i := 0; info[fmt.Sprint("slave", i)] != ""; i++ {
		fields := parsePairs(info[fmt.Sprint("slave", i)], ",")
		if fields["port"] != "0" {
			addrs = append(addrs, net.JoinHostPort(fields["ip"], fields["port"]))
		}
	}
	return addrs
}

// parsePairs parses a list of name=value pairs.
func parsePairs(text, separator string) map[string]string {
	pairs := map[string]string{}
	for pair := range strings.SplitSeq(text, separator) {
		name, value, _ := strings.Cut(pair, "=")
		pairs[name] = value
	}
	return pairs
}

// clusterReplicas returns the addresses of the replicas of a Redis Cluster node, including disconnected ones.
func (m *sourceMaster) clusterReplicas() (addrs []string, err error) {
	id := m.link.layout.masters[m.link.index].id
	layout, err := m.link.dialer.readLayout(m.sourceConn, id)
	if err != nil {
		return nil, err
	}
	for _, n := range layout.nodes {
		if n.masterID == id {
			addrs = append(addrs, cmp.Or(n.addr, n.id))
		}
	}
	return addrs, nil
}

// checkCurrent returns an error if the link's server may lack writes that the source's clients can read, because slots
// have moved, a failover has replaced it, or it is a disconnected replica. Connections stay open until ctx is done.
func (l *masterLink) checkCurrent(ctx context.Context) error {
	s, err := l.dialer.dial(ctx, l.addr)
	if err != nil {
		return err
	}
	info, err := s.info("replication")
	switch err = cmp.Or(err, l.dialer.verifyLayout(s, l.layout, l.index)); {
	case err != nil:
		return err
	case info["role"] == "master":
		return (&sourceMaster{sourceConn: s, link: l}).checkStillMaster(ctx)
	case info["master_link_status"] != "up":
		return fmt.Errorf("%s is a replica that has lost its master, so its data may be stale; import again from the "+
			"current master", l.addr)
	}
	return nil
}

// checkStillMaster connects to the master's replicas, and returns an error if they or the Sentinels reveal a failover.
func (m *sourceMaster) checkStillMaster(ctx context.Context) error {
	if err := m.findReplicas(ctx); err != nil {
		return err
	}
	return m.checkSentinels(ctx)
}

// checkSentinels returns an error unless the source's Sentinels, if it has any, confirm that m is still the master.
func (m *sourceMaster) checkSentinels(ctx context.Context) error {
	if m.link.layout != nil {
		return nil
	}
	failover, began := &m.link.job.failover, time.Now()
	masterAddrs := []string{m.addr, m.socket.RemoteAddr().String()}
	clients, err := m.do("CLIENT", "LIST", "TYPE", "pubsub")
	if err != nil && !isErrorReply(err) {
		return err
	}
	connected := 0
	for line := range strings.Lines(clients) {
		fields := parsePairs(strings.TrimSpace(line), " ")
		if strings.HasPrefix(fields["name"], "sentinel-") && strings.HasSuffix(fields["name"], "-pubsub") {
			connected++
			masterAddrs = append(masterAddrs, fields["laddr"])
		}
	}
	expected := connected
	if err != nil { // CLIENT LIST was refused, so assume that every Sentinel seen so far is still connected.
		expected = len(failover.announcements(time.Time{}))
	}
	waitCtx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	timedOut := waitUntil(waitCtx, func() bool { return len(failover.announcements(began)) >= expected }) != nil
	if timedOut && connected > 0 && len(failover.announcements(began)) == 0 {
		return fmt.Errorf("no Sentinel has confirmed that %s is still the master; try again, or stop the Sentinels",
			m.addr)
	}
	replicas := m.link.job.addReplicas(nil) // adds nothing, and returns all known replicas
	for sentinel, h := range failover.announcements(time.Time{}) {
		m.monitored = true
		// Trust an old announcement only if it names a known replica. A Sentinel that has since disconnected may have
		// known this same master under an address that is not in masterAddrs.
		if (h.received.After(began) || slices.Contains(replicas, h.master)) &&
			!m.link.dialer.resolvesTo(ctx, h.master, masterAddrs) {
			return fmt.Errorf("%s is no longer the master, because the Sentinel at %s reports %s; import again from "+
				"that server (if both addresses are the same server, stop the Sentinels and try again)",
				m.addr, sentinel, h.master)
		}
	}
	return nil
}

// resolvesTo reports whether addr, which may have a host name, is one of the given addresses.
func (d *dialer) resolvesTo(ctx context.Context, addr string, addrs []string) bool {
	if slices.Contains(addrs, addr) {
		return true
	}
	host, port, _ := net.SplitHostPort(addr)
	ips, _ := d.network.LookupIP(ctx, host) // A name that cannot be resolved matches nothing.
	return slices.ContainsFunc(ips, func(ip net.IP) bool {
		return slices.Contains(addrs, net.JoinHostPort(ip.String(), port))
	})
}

// sourceReplica is a current or former replica of one of the source's masters, during a switch.
type sourceReplica struct {
	addr        string
	attached    bool        // the master lists it as connected
	conn        *sourceConn // nil unless the server at addr is known to replicate the master
	savedConfig []string    // the original writeBlockConfig values; nil until the switch starts to change them
	blocked     bool
	problem     error // why its role could not be read, or nil
}

// eachReplica calls f for all replicas of the master concurrently.
func (m *sourceMaster) eachReplica(f func(*sourceReplica) error) error {
	return concurrently(m.replicas, f)
}

// findReplicas connects to the master's replicas, and returns an error if one of them has been promoted.
func (m *sourceMaster) findReplicas(ctx context.Context) error {
	info, err := m.info("replication")
	if err != nil {
		return err
	}
	attached := listedReplicas(info)
	var addrs []string
	if m.link.layout == nil {
		addrs = m.link.job.addReplicas(attached)
	} else if addrs, err = m.clusterReplicas(); err != nil {
		return err
	}
	for _, addr := range addrs {
		m.replicas = append(m.replicas, sourceReplica{addr: addr, attached: slices.Contains(attached, addr)})
	}
	defer m.link.job.updateStatus(m.warnOfUninspected)
	return m.eachReplica(func(r *sourceReplica) error {
		s, err := m.link.dialer.dial(ctx, r.addr)
		if err != nil {
			r.problem = err
			return nil
		}
		follows, err := m.checkReplica(r, s)
		if follows {
			r.conn, s.timeout = s, replicaTimeout
		}
		return err
	})
}

// warnOfUninspected updates the warning about replicas whose role is unknown. They do not prevent a switch, because a
// replica may have been shut down, and those of a managed service may never be reachable.
func (m *sourceMaster) warnOfUninspected(s *Status) {
	m.link.uninspected, s.Warning = "", ""
	for _, r := range m.replicas {
		if r.problem != nil {
			m.link.uninspected += fmt.Sprintf("\n  %s: %.200v", r.addr, r.problem)
		}
	}
	for _, l := range m.link.links {
		s.Warning += l.uninspected
	}
	if s.Warning != "" {
		s.Warning = "Warning: these replicas of the source could not be inspected. If one has been promoted, the " +
			"cluster lacks its writes. Check their roles, and that the import's user exists on them:" + s.Warning
	}
}

// checkReplica reports whether the server at the other end of s replicates the master. It returns an error if that
// server shows evidence of a failover. It returns false and no error if the server does not respond or is unrelated to
// the source.
func (m *sourceMaster) checkReplica(r *sourceReplica, s *sourceConn) (follows bool, failoverErr error) {
	info, err := s.info("replication")
	if err != nil {
		r.problem = err
		return false, nil
	}
	// After a failover, a server reports its former master's replication ID as master_replid2.
	id, isMaster := m.link.id.Load(), info["role"] == "master"
	switch {
	case info["master_replid"] == id:
		return !isMaster, nil
	case isMaster && (info["master_replid2"] == id || !r.attached):
		return false, fmt.Errorf("%s may no longer be the master, because its replica %s has been promoted; import "+
			"again from the current master. If the writes to %[2]s are not needed, shut it down or make it a "+
			"replica again", m.addr, r.addr)
	case info["master_replid2"] == id:
		other := net.JoinHostPort(info["master_host"], info["master_port"])
		return false, fmt.Errorf("%s may no longer be the master, because its replica %s now follows %s; import "+
			"again from the current master", m.addr, r.addr, other)
	}
	return false, nil
}

// blockReplicas configures the replicas to refuse writes if they are ever promoted, and then verifies that none has
// been promoted already.
func (m *sourceMaster) blockReplicas() error {
	return m.eachReplica(func(r *sourceReplica) error {
		if r.conn == nil {
			return nil
		}
		var err error
		if r.savedConfig = r.conn.fetchWriteBlockConfig(); r.savedConfig != nil {
			err = r.conn.applyWriteBlock()
		}
		follows, failoverErr := m.checkReplica(r, r.conn)
		r.blocked = r.savedConfig != nil && err == nil && follows
		return failoverErr
	})
}

// unblockReplicas undoes blockReplicas.
func (m *sourceMaster) unblockReplicas() error {
	return m.eachReplica(func(r *sourceReplica) error {
		if r.savedConfig == nil {
			return nil
		}
		s, err := m.link.dialer.dial(context.Background(), r.addr)
		if err != nil {
			return err
		}
		defer s.close()
		return s.restoreConfig(r.savedConfig)
	})
}

// unblockAll lets the master and its replicas accept writes again.
func (m *sourceMaster) unblockAll() error { return errors.Join(m.unblockWrites(), m.unblockReplicas()) }

// shutdownAdvice explains what could still make the source accept writes after a switch.
func (masters sourceMasters) shutdownAdvice() string {
	var blocked, unblocked []string
	monitored := false
	for _, m := range masters {
		monitored = monitored || m.monitored
		for _, r := range m.replicas {
			if r.blocked {
				blocked = append(blocked, r.addr)
			} else {
				unblocked = append(unblocked, r.addr)
			}
		}
	}
	advice := ""
	if len(blocked) > 0 {
		advice += "\nIts replicas refuse writes too (min-replicas-to-write), even if they are promoted: " +
			strings.Join(blocked, ", ") + "."
	}
	if len(unblocked) > 0 {
		advice += "\nWarning: writes could not be blocked on these replicas, so shut them down before their master: " +
			strings.Join(unblocked, ", ") + "."
	}
	// A layout that was read just after a failover can still show a replica under its previous master.
	others := slices.DeleteFunc(masters[0].link.dialer.known.Load().idleNodes(), func(addr string) bool {
		return slices.Contains(blocked, addr)
	})
	if len(others) > 0 {
		advice += "\nWarning: writes are not blocked on these failed or unused nodes, which could become masters " +
			"later, so shut them down: " + strings.Join(others, ", ") + "."
	}
	if monitored {
		advice += "\nStop the Sentinels first, before you shut down the source, or they will promote a replica."
	}
	return advice + "\nRestarting a source server lifts its write block, so make sure that none is restarted."
}
