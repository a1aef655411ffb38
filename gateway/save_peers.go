package gateway

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/peer"
)

// topicSave is the topic of requests between nodes about saves. A request is one of the bytes below.
const topicSave peer.Topic = 'S'

const (
	// askChanges requests the sum of the change counters of a node's shards, as 8 bytes in little-endian order.
	askChanges = iota
)

var errSaveRequest = errors.New("malformed request about a save")

// hear answers a request of another node. It runs on an event loop.
func (k *keeper) hear(_ directory.Number, request []byte, answer func([]byte)) error {
	if answer == nil || len(request) != 1 || request[0] != askChanges {
		return errSaveRequest
	}
	answer(binary.LittleEndian.AppendUint64(nil, k.changes()))
	return nil
}

// missing returns the number of shards that no node serves, as far as this node knows.
func (k *keeper) missing() (n int) {
	d := k.g.Node.Env.Where.Load()
	for _, a := range d.Assignments {
		m := d.Member(a.Owner)
		if m == nil || m.State == directory.Down || a.Owner != d.Self && k.g.streams.Suspected(a.Owner) {
			n++
		}
	}
	return n
}

// askChanges asks the other nodes for their change counters in the background, and passes the sum to then.
func (k *keeper) askChanges(then func(sum uint64)) {
	others := k.g.Server.Others()
	if len(others) == 0 {
		return
	}
	k.done.Go(func() {
		sum := uint64(0)
		for _, n := range others {
			answer, err := peer.Await(k.ctx, k.g.streams, n, topicSave, []byte{askChanges})
			if err == nil && len(answer) == 8 {
				sum += binary.LittleEndian.Uint64(answer)
			}
		}
		then(sum)
	})
}

// changes returns the sum of the change counters of this node's shards, as of their last tick.
func (k *keeper) changes() (n uint64) {
	for _, h := range k.g.Node.Env.Shards {
		if h.Owner() == 0 {
			n += h.Engine.Changed.Load()
		}
	}
	return n
}
