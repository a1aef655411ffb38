package target

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Group is one side of a comparison: the servers that together form one store. A single server is a group of one.
// Resource usage is summed across all processes, including those that receive no load directly.
type Group struct {
	// Name is the side's name in reports: "target" or the name of a peer.
	Name string
	// Endpoints lists the servers that receive the load.
	Endpoints []Endpoint
	// Servers lists all members, starting with those at Endpoints. Two addresses of the same process count as one
	// server.
	Servers []*Server
	// Unreachable lists the addresses that appear in a cluster's member list but did not respond. Their resource usage
	// is not counted.
	Unreachable []string
}

// AttachGroup connects to the servers at the endpoints and to all other members of their clusters. If pid is 0, it
// detects the process IDs.
func AttachGroup(ctx context.Context, name string, endpoints []Endpoint, pid int) (*Group, error) {
	g := &Group{Name: name, Endpoints: endpoints}
	var others []string
	for _, e := range endpoints {
		s, err := Attach(ctx, e, pid)
		if err == nil {
			var members []string
			members, err = s.members()
			g.add(s)
			others = append(others, members...)
		}
		if err != nil {
			g.Close()
			return nil, err
		}
	}
	if pid != 0 {
		return g, nil // the caller has chosen the process to measure
	}
	for _, addr := range others {
		e := endpoints[0] // for the credentials
		e.Addr = addr
		if g.contains(addr) {
			continue
		}
		s, err := Attach(ctx, e, 0)
		if err != nil {
			g.Unreachable = append(g.Unreachable, addr)
			continue
		}
		g.add(s)
	}
	return g, ctx.Err()
}

// add adds a server to the group, unless the group already contains its process.
func (g *Group) add(s *Server) {
	same := func(o *Server) bool {
		if s.PID != 0 && o.PID != 0 {
			return s.PID == o.PID
		}
		return s.id != "" && s.id == o.id
	}
	if slices.ContainsFunc(g.Servers, same) {
		s.Close()
		return
	}
	g.Servers = append(g.Servers, s)
}

func (g *Group) contains(addr string) bool {
	return slices.Contains(g.Unreachable, addr) ||
		slices.ContainsFunc(g.Servers, func(s *Server) bool { return s.Addr == addr })
}

// Close closes the control connections.
func (g *Group) Close() {
	for _, s := range g.Servers {
		s.Close()
	}
}

// Addr returns the comma-separated addresses that receive the load.
func (g *Group) Addr() string {
	addrs := make([]string, len(g.Endpoints))
	for i, e := range g.Endpoints {
		addrs[i] = e.Addr
	}
	return strings.Join(addrs, ",")
}

// Version returns the distinct versions of the servers, separated by commas.
func (g *Group) Version() string {
	var versions []string
	for _, s := range g.Servers {
		if !slices.Contains(versions, s.Version) {
			versions = append(versions, s.Version)
		}
	}
	return strings.Join(versions, ", ")
}

// PIDs returns the known process IDs.
func (g *Group) PIDs() []int {
	var pids []int
	for _, s := range g.Servers {
		if s.PID != 0 {
			pids = append(pids, s.PID)
		}
	}
	return pids
}

// Source returns the least reliable of the servers' measurement sources, because that source limits the accuracy of the
// sum.
func (g *Group) Source() string {
	source := SourceKernel
	for _, s := range g.Servers {
		if s.Source == SourceNone || source == SourceKernel {
			source = s.Source
		}
	}
	return source
}

// Slots returns the slot map from the first endpoint that provides one.
func (g *Group) Slots(ctx context.Context) (*SlotMap, error) {
	return FetchSlots(ctx, g.Endpoints)
}

// FetchSlots queries the endpoints in order and returns the first slot map that it gets.
func FetchSlots(ctx context.Context, endpoints []Endpoint) (*SlotMap, error) {
	var errs []error
	for _, e := range endpoints {
		m, err := e.Slots(ctx)
		if err == nil {
			return m, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// Keys returns the key count that each server reports, skipping replicas. A Redis Cluster node counts only its own
// keys, whereas a Troupe node counts the whole cluster's.
func (g *Group) Keys() ([]int64, error) {
	counts := make([]int64, 0, len(g.Servers))
	for _, s := range g.Servers {
		if s.replica {
			continue
		}
		n, err := s.Keys()
		if err != nil {
			return nil, err
		}
		counts = append(counts, n)
	}
	return counts, nil
}

// KeysOf returns the keys among a command's arguments, as COMMAND GETKEYS reports them. It returns nil for a command
// without keys.
func (g *Group) KeysOf(ctx context.Context, args []string) ([]string, error) {
	// Dial again, because the server may have closed the existing control connection.
	c, err := g.Endpoints[0].control(ctx)
	if err != nil {
		return nil, err
	}
	defer c.conn.Close()
	reply, err := c.doValue(append([]string{"COMMAND", "GETKEYS"}, args...)...)
	if isErrorReply(err) {
		return nil, nil
	}
	var keys []string
	for _, key := range reply.Elems {
		keys = append(keys, string(key.Text))
	}
	return keys, err
}

// Flush deletes all data on the servers.
func (g *Group) Flush() error {
	for _, s := range g.Servers {
		if s.replica {
			continue
		}
		if err := s.Flush(); err != nil {
			return err
		}
	}
	return nil
}

// LoadScripts loads Lua scripts into all servers, so that EVALSHA finds them. That includes replicas, because Redis
// does not replicate SCRIPT LOAD.
func (g *Group) LoadScripts(sources []string) error {
	for _, s := range g.Servers {
		for _, source := range sources {
			if _, err := s.control.do("SCRIPT", "LOAD", source); err != nil {
				return fmt.Errorf("SCRIPT LOAD at %s: %w", s.Addr, err)
			}
		}
	}
	return nil
}

// Meter reads the CPU time of all servers. Pass two readings to CPU to get the time used between them.
func (g *Group) Meter() ([]Meter, error) {
	readings := make([]Meter, len(g.Servers))
	for i, s := range g.Servers {
		var err error
		if readings[i], err = s.Meter(); err != nil {
			return nil, fmt.Errorf("%s: %w", s.Addr, err)
		}
	}
	return readings, nil
}

// CPU returns the total CPU time of all servers between two readings, or 0 if it is unknown for any server.
func (g *Group) CPU(from, to []Meter) (sum time.Duration) {
	if g.Source() == SourceNone {
		return 0
	}
	for i, s := range g.Servers {
		sum += s.CPU(from[i], to[i])
	}
	return sum
}

// Memory returns the total resident memory of all servers, or a zero Memory if it is unknown for any server. Peak is
// the sum of the individual peaks, which may have occurred at different times.
func (g *Group) Memory() (sum Memory, err error) {
	for _, s := range g.Servers {
		m, err := s.Memory()
		if err != nil {
			return Memory{}, fmt.Errorf("%s: %w", s.Addr, err)
		}
		if m.RSS == 0 {
			return Memory{}, nil
		}
		sum.RSS += m.RSS
		sum.Peak += m.Peak
	}
	return sum, nil
}
