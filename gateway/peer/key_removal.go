package peer

import (
	"encoding/binary"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/wire"
)

// keyRemoval asks a shard to remove a blocked saga or a watch from a key.
type keyRemoval struct {
	shard, db int
	id        uint64 // the saga of a waiter, or the version of a watch
	key       []byte
}

func (r *keyRemoval) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(r.shard))
	dst = append(dst, byte(r.db))
	dst = binary.AppendUvarint(dst, r.id)
	return append(dst, r.key...)
}

// parseKeyRemoval decodes and validates a keyRemoval. The result does not alias b.
func parseKeyRemoval(b []byte) (*keyRemoval, error) {
	index, b, ok := readUvarint(b, true)
	if !ok || index >= topology.MaxShards || len(b) == 0 || b[0] >= keyspace.Databases {
		return nil, errFrame
	}
	db := int(b[0])
	id, b, ok := readUvarint(b[1:], true)
	if !ok {
		return nil, errFrame
	}
	return &keyRemoval{int(index), db, id, append([]byte(nil), b...)}, nil
}

// message returns the message for the shard that a frame of kind k asks for.
func (r *keyRemoval) message(k frameKind) shard.Message {
	if k == kindRemoveWaiter {
		return shard.RemoveSagaWaiter{DB: r.db, Key: r.key, Saga: engine.SagaID(r.id)}
	}
	return shard.Unwatch{DB: r.db, Key: r.key, Version: r.id}
}

// SendRequest implements coordinator.Peers.
func (n *Network) SendRequest(to topology.MemberNumber, req *engine.SagaRequest) bool {
	return n.send(to, uint64(req.Saga)>>sagaNodeBits, kindSagaRequest, wire.AppendSagaRequest(nil, req))
}

// SendResponse implements coordinator.Peers.
func (n *Network) SendResponse(to topology.MemberNumber, resp *engine.SagaResponse) bool {
	k := kindSagaResponse
	if resp.Kind == engine.ResponseKeyOffered { // It reveals nothing to a client, and its key is locked meanwhile.
		k = kindOffer
	}
	return n.send(to, uint64(resp.Saga)>>sagaNodeBits, k, wire.AppendSagaResponse(nil, resp))
}

// sagaNodeBits is the number of low bits in a saga ID that identify its node. The remaining bits spread sagas across
// connections.
const sagaNodeBits = 10

// RemoveWaiter implements coordinator.Peers.
func (n *Network) RemoveWaiter(to topology.MemberNumber, shard, db int, key []byte, id engine.SagaID) bool {
	removal := keyRemoval{shard, db, uint64(id), key}
	return n.send(to, uint64(id)>>sagaNodeBits, kindRemoveWaiter, removal.append(nil))
}

// Unwatch implements coordinator.Peers.
func (n *Network) Unwatch(to topology.MemberNumber, shard, db int, key []byte, version uint64) bool {
	removal := keyRemoval{shard, db, version, key}
	return n.send(to, 0, kindUnwatch, removal.append(nil))
}

func (n *Network) send(to topology.MemberNumber, spread uint64, k frameKind, content []byte) bool {
	c := n.pickConn(to, spread)
	return c != nil && c.post(k, 0, content)
}
