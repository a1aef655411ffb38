package peer

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/wire"
)

// Order sends an order to a saga's participant at another node on the loop's own stream, so that
// it goes out with what else the turn has gathered; false if there is none.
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
