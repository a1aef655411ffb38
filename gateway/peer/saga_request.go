package peer

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/wire"
)

// SendSagaRequest sends a request to a saga participant on another node. It uses the loop's own connection, so the
// request shares a write with the rest of the iteration's output. It returns false if the peer is not connected or is
// too slow.
func (l *Loop) SendSagaRequest(to topology.MemberNumber, o *engine.SagaRequest) bool {
	s := l.connTo(to)
	switch {
	case s == nil:
		return false
	case s.loop != l:
		return s.post(kindSagaRequest, 0, wire.AppendSagaRequest(nil, o))
	case s.full():
		return false
	}
	out, start := beginFrame(s.out, kindSagaRequest, 0)
	s.out = wire.AppendSagaRequest(out, o)
	s.endFrame(start)
	return true
}
