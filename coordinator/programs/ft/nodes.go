package ft

import (
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/work"
)

// nodes runs a query as node steps, which the session of each node executes. It implements call.Parts, and
// work.Supervisor for the coordinator's share of the work.
type nodes struct {
	*query
	id []byte // distinguishes the queries of a batch

	snapshot []byte // the encoded snapshot, until a round has sent it
	timeout  time.Duration
	deadline time.Duration // by Elapsed
}

var lastQueryID atomic.Uint64

// newNodes gives the queries of a transaction the same ID, so that each frees the state of the previous one.
func newNodes(q *query) *nodes {
	if q.t.Nested {
		return &nodes{query: q}
	}
	return &nodes{query: q, id: binary.AppendUvarint(nil, lastQueryID.Add(1))}
}

// run tries the query at one snapshot.
func (n *nodes) run() error {
	pins, err := n.begin()
	if err != nil {
		return err
	}
	var def *schema.Index
	if encoded := pins[0].definition; len(encoded) > 0 {
		if def, err = n.node.Decode(encoded); err != nil {
			return err
		}
	}
	c, err := n.prepare(def, nil)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(pins, func(p pinned) bool { return p.failure != "" }); i >= 0 {
		return pins[i].failure
	}
	if c == nil {
		return n.sumInfo(def, pins)
	}
	n.snapshot, n.timeout = n.chooseSnapshot(pins).append(nil), n.target.Timeout(c.Timeout())
	return c.Coordinate(n, &work.Budget{Supervisor: n}, n.t.Out)
}

// begin makes each node pin a version.
func (n *nodes) begin() ([]pinned, error) {
	responses, err := n.send(func(node int) [][]byte {
		req := beginRequest{
			command: n.t.Cmd.Name, era: n.target.Era, locked: n.target.Locked, resp3: n.t.Out.Proto == reply.RESP3,
			batched: n.t.Mode().Interleaved(), isFirst: node == 0, settings: n.settings,
		}
		return append([][]byte{nil, n.id, beginStep, req.append(nil)}, n.t.Args...)
	})
	pins := make([]pinned, len(responses))
	for i := 0; i < len(pins) && err == nil; i++ {
		pins[i], err = decodePinned(responses[i])
		if err == nil && pins[i].digest != pins[0].digest {
			err = search.ErrDefinitionsDiffer
		}
	}
	return pins, err
}

func (n *nodes) chooseSnapshot(pins []pinned) *snapshot {
	s := &pins[0].snapshot
	for _, p := range pins[1:] {
		s.version, s.now = s.version.Max(p.version), max(s.now, p.now)
		for i := range min(len(s.statistics), len(p.statistics)) {
			s.statistics[i].Add(p.statistics[i])
		}
	}
	if n.target.Locked {
		s.now = n.t.Now()
	}
	return s
}

func (n *nodes) sumInfo(def *schema.Index, pins []pinned) error {
	var sum call.Info
	for _, p := range pins {
		info, err := call.DecodeInfo(p.info)
		if err != nil {
			return err
		}
		sum.Add(info)
	}
	n.useInfo(def, &sum)
	return nil
}

// Len implements call.Parts.
func (n *nodes) Len() int { return len(n.layout.Primaries) }

// Round implements call.Parts. The coordinator's time starts after the first round, which may have waited for writers.
func (n *nodes) Round(requests [][]byte) ([][]byte, error) {
	responses, err := n.send(func(node int) [][]byte {
		if requests[node] == nil {
			return nil
		}
		return [][]byte{nil, n.id, serveStep, n.snapshot, requests[node]}
	})
	if n.snapshot != nil {
		n.snapshot, n.deadline = nil, n.Elapsed()+n.timeout
	}
	return responses, err
}

// send runs a step on each node for which argsOf does not return nil, and returns the responses by node.
func (n *nodes) send(argsOf func(node int) [][]byte) (responses [][]byte, err error) {
	steps, cmd := n.t.Steps(n.Len())[:0], n.t.Find(nodeStepSpec.Name)
	for i, shard := range n.layout.Primaries {
		if args := argsOf(i); args != nil {
			steps = append(steps, saga.Step{Cmd: cmd, Args: args, Shard: shard, OnNode: true})
		}
	}
	n.t.DoIn(&reply.Writer{Proto: reply.RESP2}, steps)
	responses = make([][]byte, n.Len())
	for i := 0; i < len(steps) && err == nil; i++ {
		responses[slices.Index(n.layout.Primaries, steps[i].Shard)], err = parseStepReply(steps[i].Reply)
	}
	return responses, err
}

// Pause implements work.Supervisor.
func (n *nodes) Pause() error {
	if n.snapshot == nil && n.Elapsed() > n.deadline {
		return search.ErrTimeout
	}
	n.t.Mode().RestartIfInterleaved()
	n.t.Mode().RestartIfOverdue()
	n.t.Mode().Yield()
	return nil
}

// Reserve implements work.Supervisor.
func (n *nodes) Reserve(bytes int) error {
	n.t.Reserve(bytes)
	return nil
}
