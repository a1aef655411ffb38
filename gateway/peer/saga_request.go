package peer

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/wire"
)

// SendSagaRequest sends a saga's request to the dispatcher of another node. It uses the loop's own connection, so the
// request shares a write with the rest of the iteration's output. It returns false if the peer is not connected or is
// too slow.
//
// A round bypasses the output gate, even though its steps may contain data that has not reached the commit position.
// That is safe because they take effect only after a decision, which is either logged on this node or requested through
// the gate.
func (l *Loop) SendSagaRequest(to topology.MemberNumber, req *engine.SagaRequest) bool {
	c := l.connTo(to)
	switch {
	case c == nil:
		return false
	case c.loop != l:
		return c.post(kindSagaRequest, 0, wire.AppendSagaRequest(nil, req))
	case c.full():
		return false
	}
	out, start := beginFrame(c.out, kindSagaRequest, 0)
	c.out = wire.AppendSagaRequest(out, req)
	if req.Kind == engine.RequestRun {
		c.endUngatedFrame(start)
	} else {
		c.endFrame(start)
	}
	return true
}
