package upstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/slot"
)

var (
	errResharding    = errors.New("the source is migrating slots between masters")
	errLayoutChanged = errors.New("the source's masters or slots have changed, or its nodes disagree about them")
)

// noOwner marks a slot that no master serves.
const noOwner = -1

// clusterLayout is the topology of a Redis Cluster, as one of its nodes sees it. It does not change once it is shared.
type clusterLayout struct {
	nodes   []*clusterNode    // sorted by ID
	masters []*clusterNode    // the nodes that serve slots, sorted by ID
	owners  [slot.Count]int16 // for each slot, an index into masters or noOwner
	self    string            // the ID of the node that reported the layout
	// migrating is a slot that the reporting node is moving to another master, or "".
	migrating string
}

// clusterNode is a node of a Redis Cluster.
type clusterNode struct {
	id, masterID string
	ipAddr       string // the IP address and client port, or "" if the IP address is unknown
	hostname     string // the announced host name, if any
	addr         string // where a cluster-mode client connects; see setEndpoints
}

// clusterNodes returns the layout according to CLUSTER NODES, without the nodes' endpoints.
func (s *sourceConn) clusterNodes() (*clusterLayout, error) {
	const id, address, flags, master, firstSlots = 0, 1, 2, 3, 8 // columns of CLUSTER NODES
	text, err := s.do("CLUSTER", "NODES")
	if err != nil {
		return nil, err
	}
	layout := &clusterLayout{}
	for i := range layout.owners {
		layout.owners[i] = noOwner
	}
	for _, line := range slices.Sorted(strings.Lines(text)) {
		columns := strings.Fields(line)
		if len(columns) < firstSlots || strings.Contains(columns[flags], "handshake") {
			continue
		}
		n := &clusterNode{id: columns[id], masterID: columns[master], ipAddr: nodeAddress(columns[address])}
		if fields := strings.Split(columns[address], ","); len(fields) > 1 {
			n.hostname = fields[1]
		}
		if strings.Contains(columns[flags], "myself") {
			layout.self = n.id
		}
		if err := layout.add(n, columns[firstSlots:]); err != nil {
			return nil, fmt.Errorf("%s replied to CLUSTER NODES with %w", s.addr, err)
		}
	}
	return layout, nil
}

// add adds a node with its slot ranges. It ignores a slot that the node is importing, because clients are redirected
// there only while the slot's owner is migrating it.
func (c *clusterLayout) add(n *clusterNode, ranges []string) error {
	servesSlots := false
	for _, r := range ranges {
		if r[0] == '[' {
			if number, _, ok := strings.Cut(r[1:], "->-"); ok {
				c.migrating = number
			}
			continue
		}
		from, to, _ := strings.Cut(r, "-")
		first, firstErr := strconv.ParseUint(from, 10, 16)
		last, lastErr := strconv.ParseUint(cmp.Or(to, from), 10, 16)
		if firstErr != nil || lastErr != nil || last >= slot.Count {
			return fmt.Errorf("the invalid slot range %.40q", r)
		}
		for i := first; i <= last; i++ {
			if c.owners[i] != noOwner {
				return fmt.Errorf("two owners for slot %d", i)
			}
			c.owners[i], servesSlots = int16(len(c.masters)), true
		}
	}
	c.nodes = append(c.nodes, n)
	if servesSlots {
		c.masters = append(c.masters, n)
	}
	return nil
}

// setEndpoints sets the address of each node from a reply to CLUSTER SLOTS, which was received from the address via.
// Unlike CLUSTER NODES, that command respects cluster-preferred-endpoint-type. It omits failed and new replicas and
// masters without slots, so those get the same type of endpoint as the other nodes.
func (c *clusterLayout) setEndpoints(slots client.Value, via string) {
	const endpoint, port, id, firstNode = 0, 1, 2, 2 // positions in the reply
	listed := map[string]client.Value{}
	for _, r := range slots.Elems {
		for _, n := range r.Elems[min(firstNode, len(r.Elems)):] {
			listed[string(replyElem(n, id).Text)] = n
		}
	}
	sameHost, byName := false, false
	// Only the nodes in c are considered. Just after a failover, the reply and c can disagree about the masters.
	for _, n := range c.nodes {
		e := replyElem(listed[n.id], endpoint)
		sameHost, byName = sameHost || e.Nil, byName || n.hostname != "" && string(e.Text) == n.hostname
	}
	viaHost, _, _ := net.SplitHostPort(via)
	for _, n := range c.nodes {
		host, nodePort, _ := net.SplitHostPort(n.ipAddr)
		switch e := string(replyElem(listed[n.id], endpoint).Text); {
		case e != "" && e != "?": // A question mark stands for a host name that the node does not announce.
			host = e
		case sameHost:
			host = viaHost
		case byName:
			host = cmp.Or(n.hostname, host)
		}
		if nodePort = cmp.Or(string(replyElem(listed[n.id], port).Text), nodePort); host != "" && nodePort != "" {
			n.addr = net.JoinHostPort(host, nodePort)
		} else if n.id == c.self { // A node that has never met another node does not know its own address.
			n.addr = via
		}
	}
}

// owner returns the index of the master that serves a key, or noOwner. A nil layout stands for a single server.
func (c *clusterLayout) owner(key []byte) int {
	if c == nil {
		return 0
	}
	return int(c.owners[slot.Of(key)])
}

// unownedSlots returns the number of slots that no master serves. A nil layout has none.
func (c *clusterLayout) unownedSlots() (n int) {
	for i := 0; c != nil && i < slot.Count; i++ {
		if c.owners[i] == noOwner {
			n++
		}
	}
	return n
}

// idleNodes returns the addresses of the nodes that neither serve slots nor replicate a node that does, such as a
// failed master that has been replaced. A nil layout has none.
func (c *clusterLayout) idleNodes() (addrs []string) {
	if c == nil {
		return nil
	}
	for _, n := range c.nodes {
		if !slices.ContainsFunc(c.masters, func(m *clusterNode) bool { return m == n || m.id == n.masterID }) {
			addrs = append(addrs, cmp.Or(n.addr, n.id))
		}
	}
	return addrs
}

// sameOwners reports whether both layouts assign each slot to the same node.
func (c *clusterLayout) sameOwners(other *clusterLayout) bool {
	return c.owners == other.owners &&
		slices.EqualFunc(c.masters, other.masters, func(a, b *clusterNode) bool { return a.id == b.id })
}

// sameNodes reports whether both layouts have the same nodes with the same announced addresses.
func (c *clusterLayout) sameNodes(other *clusterLayout) bool {
	return slices.EqualFunc(c.nodes, other.nodes, func(a, b *clusterNode) bool {
		return a.id == b.id && a.ipAddr == b.ipAddr && a.hostname == b.hostname
	})
}

// readLayout returns the layout with all endpoints, and remembers its nodes. Unless id is empty, the server must be the
// node with that ID, because its address may now belong to an unrelated cluster.
func (d *dialer) readLayout(s *sourceConn, id string) (*clusterLayout, error) {
	layout, err := s.clusterNodes()
	switch {
	case err != nil:
		return nil, err
	case id != "" && layout.self != id:
		return nil, errLayoutChanged
	case len(layout.masters) == 0:
		return nil, fmt.Errorf("%s is a Redis Cluster node, but it reports no master that serves any slots", s.addr)
	}
	slots, err := s.query("CLUSTER", "SLOTS")
	if err != nil {
		return nil, err
	}
	layout.setEndpoints(slots, s.addr)
	d.known.Store(layout)
	return layout, nil
}

// discover asks the nodes of the last known layout for the current one, and returns nil if none of them has it. Each
// call starts at a different node, so that a node with a stale view cannot mislead the import permanently.
func (d *dialer) discover(ctx context.Context) *clusterLayout {
	known := d.known.Load()
	if known == nil {
		return nil
	}
	start := int(d.discoveries.Add(1) % uint64(len(known.nodes)))
	for _, n := range slices.Concat(known.nodes[start:], known.nodes[:start]) {
		s, err := d.dial(ctx, n.addr)
		if err != nil {
			continue
		}
		layout, err := d.readLayout(s, n.id)
		s.close()
		if err == nil {
			return layout
		}
	}
	return nil
}

// verifyLayout returns an error unless s leads to the master with the given index, and that master agrees with the
// layout and is not migrating slots. The layout is nil for a source that is not a Redis Cluster.
//
// An import cannot follow a migration, because the masters' streams are not ordered relative to each other. The old
// master's deletion of a migrated key could be applied after the new master's copy of that key.
func (d *dialer) verifyLayout(s *sourceConn, layout *clusterLayout, master int) error {
	if layout == nil {
		return nil
	}
	current, err := s.clusterNodes()
	if err != nil {
		return err
	}
	if id := layout.masters[master].id; current.self != id {
		return fmt.Errorf("%w: the master %s is announced at %s, where another node responds",
			errLayoutChanged, id, s.addr)
	}
	if len(current.masters) > 0 && !current.sameNodes(d.known.Load()) {
		// Remember new nodes now, because one of them may be the only one that responds after a failure.
		if _, err := d.readLayout(s, current.self); err != nil {
			return err
		}
	}
	switch {
	case !current.sameOwners(layout):
		return errLayoutChanged
	case current.migrating != "":
		return fmt.Errorf("%w (slot %.5s at %s); wait until that has finished, or repair an abandoned migration with "+
			"redis-cli's --cluster fix", errResharding, current.migrating, s.addr)
	}
	return s.checkMigration()
}

// checkMigration returns errResharding while a Redis 8 node takes part in an atomic slot migration. Two masters then
// hold the same keys, but CLUSTER NODES does not show the migration. Valkey marks such a migration in its snapshots
// instead.
func (s *sourceConn) checkMigration() error {
	text, err := s.do("CLUSTER", "INFO")
	if err != nil && !isErrorReply(err) {
		return err
	}
	info := parseInfo(text)
	for _, name := range []string{"cluster_slot_migration_active_tasks", "cluster_slot_migration_active_trim_running"} {
		if n := info[name]; n != "" && n != "0" {
			return errResharding
		}
	}
	return nil
}
