package target

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/slot"
)

// SlotMap maps each hash slot to its primary, as reported by CLUSTER SLOTS.
type SlotMap struct {
	// Nodes holds the addresses of the primaries, in the order of their first slots.
	Nodes []string

	primary    [slot.Count]uint16 // index into Nodes
	slotCounts []int              // number of slots of each node
}

// unassigned marks a slot that has no primary yet. It occurs only while a map is being parsed.
const unassigned = 1<<16 - 1

// Primary returns the index in Nodes of the primary for a key.
func (m *SlotMap) Primary(key []byte) int { return int(m.primary[slot.Of(key)]) }

// SlotCount returns the number of slots that a node serves.
func (m *SlotMap) SlotCount(node int) int { return m.slotCounts[node] }

func (m *SlotMap) equal(o *SlotMap) bool {
	return slices.Equal(m.Nodes, o.Nodes) && m.primary == o.primary
}

// Slots fetches the slot map from the server.
func (e Endpoint) Slots(ctx context.Context) (*SlotMap, error) {
	c, addr, err := e.dialClusterMode(ctx)
	if err != nil {
		return nil, err
	}
	defer c.conn.Close()
	defer context.AfterFunc(ctx, func() { c.conn.Close() })()
	return c.slots(addr)
}

// dialClusterMode connects to the port on which the server supports CLUSTER SLOTS, and returns the connection and its
// address. For a Troupe node, that is the cluster-mode port, which is read with CONFIG GET.
func (e Endpoint) dialClusterMode(ctx context.Context) (*controlConn, string, error) {
	c, err := e.control(ctx)
	if err != nil {
		return nil, "", err
	}
	v, err := c.doValue("CONFIG", "GET", "cluster-mode-port")
	if err != nil && !isErrorReply(err) {
		c.conn.Close()
		return nil, "", err
	}
	host, _, err := net.SplitHostPort(e.Addr)
	if err != nil || len(v.Elems) != 2 {
		return c, e.Addr, nil
	}
	c.conn.Close()
	e.Addr = net.JoinHostPort(host, string(v.Elems[1].Text))
	c, err = e.control(ctx)
	return c, e.Addr, err
}

func (c *controlConn) slots(addr string) (*SlotMap, error) {
	reply, err := c.doValue("CLUSTER", "SLOTS")
	if err != nil {
		return nil, fmt.Errorf("CLUSTER SLOTS at %s: %w", addr, err)
	}
	m, err := parseSlots(reply, addr)
	if err != nil {
		return nil, fmt.Errorf("CLUSTER SLOTS at %s: %w", addr, err)
	}
	return m, nil
}

// parseSlots parses [[first, last, [host, port, …], replica…]…]. An empty host means the host that was queried.
func parseSlots(ranges client.Value, queriedAddr string) (*SlotMap, error) {
	if !ranges.IsAggregate() {
		return nil, fmt.Errorf("%.60s is not a list of slot ranges", ranges.Format())
	}
	m := &SlotMap{}
	for s := range m.primary {
		m.primary[s] = unassigned
	}
	for _, r := range ranges.Elems {
		first, last, addr, err := parseRange(r, queriedAddr)
		if err != nil {
			return nil, err
		}
		node := m.nodeIndex(addr)
		for s := first; s <= last; s++ {
			if m.primary[s] == unassigned {
				m.slotCounts[node]++
			}
			m.primary[s] = uint16(node)
		}
	}
	for s, primary := range m.primary {
		if primary == unassigned {
			return nil, fmt.Errorf("slot %d is not assigned to any node", s)
		}
	}
	return m, nil
}

func (m *SlotMap) nodeIndex(addr string) int {
	for i, n := range m.Nodes {
		if n == addr {
			return i
		}
	}
	m.Nodes = append(m.Nodes, addr)
	m.slotCounts = append(m.slotCounts, 0)
	return len(m.Nodes) - 1
}

func parseRange(r client.Value, queriedAddr string) (first, last int, addr string, err error) {
	if len(r.Elems) < 3 {
		return 0, 0, "", fmt.Errorf("%.60s is not a slot range with a primary", r.Format())
	}
	from, to, primary := r.Elems[0].Text, r.Elems[1].Text, r.Elems[2]
	first, errFirst := strconv.Atoi(string(from))
	last, errLast := strconv.Atoi(string(to))
	if errFirst != nil || errLast != nil || first < 0 || last < first || last >= slot.Count {
		return 0, 0, "", fmt.Errorf("%s to %s is not a valid slot range", from, to)
	}
	if len(primary.Elems) < 2 {
		return 0, 0, "", fmt.Errorf("%.60s is not a node address", primary.Format())
	}
	host, port := string(primary.Elems[0].Text), string(primary.Elems[1].Text)
	if port == "" {
		return 0, 0, "", fmt.Errorf("%.60s has no port", primary.Format())
	}
	if host == "" || host == "?" {
		if host, _, err = net.SplitHostPort(queriedAddr); err != nil {
			return 0, 0, "", fmt.Errorf("address %q: %w", queriedAddr, err)
		}
	}
	return first, last, net.JoinHostPort(host, port), nil
}

// members returns the addresses of all nodes in the server's cluster, except those that the server cannot reach. It
// returns nil if the server is not in a cluster or does not list the nodes.
func (s *Server) members() ([]string, error) {
	text, err := s.control.do("CLUSTER", "NODES")
	switch {
	case isErrorReply(err) && strings.HasPrefix(s.Version, troupeVersionPrefix):
		return s.control.troupeMembers()
	case isErrorReply(err):
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var addrs []string
	for line := range strings.Lines(text) {
		if addr, ok := parseMember(line); ok {
			addrs = append(addrs, addr)
		}
	}
	return addrs, nil
}

// parseMember parses a line of CLUSTER NODES: "id ip:port@busport[,hostname] flags …".
func parseMember(line string) (addr string, ok bool) {
	fields := strings.Fields(line)
	if len(fields) < 3 {
		return "", false
	}
	for flag := range strings.SplitSeq(fields[2], ",") {
		switch flag {
		case "fail", "handshake", "noaddr":
			return "", false
		}
	}
	addr, _, _ = strings.Cut(fields[1], "@")
	cut := strings.LastIndexByte(addr, ':')
	if cut <= 0 || addr[cut:] == ":0" {
		return "", false // the server does not know its own address
	}
	return net.JoinHostPort(addr[:cut], addr[cut+1:]), true
}

// troupeMembers lists the members with TROUPE STATUS. It is used on a Troupe node's regular client port, which rejects
// CLUSTER NODES.
func (c *controlConn) troupeMembers() (addrs []string, err error) {
	text, err := c.do("TROUPE", "STATUS")
	if err != nil {
		return nil, fmt.Errorf("TROUPE STATUS: %w", err)
	}
	var status struct {
		Nodes []struct {
			Host  string
			Port  int `json:"client_port"`
			State string
		}
	}
	if err := json.Unmarshal([]byte(text), &status); err != nil {
		return nil, fmt.Errorf("TROUPE STATUS: %w", err)
	}
	for _, n := range status.Nodes {
		if n.State != "down" {
			addrs = append(addrs, net.JoinHostPort(n.Host, strconv.Itoa(n.Port)))
		}
	}
	return addrs, nil
}
