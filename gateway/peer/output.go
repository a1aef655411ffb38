package peer

import (
	"slices"

	"github.com/troupedb/troupe/shard/wire"
)

// renew makes room for the next frames, once all were sent.
func (s *outboundConn) renew() {
	if s.sent = 0; !s.torn && s.net.env.Topology.Load().ReplicationFactor > 1 {
		s.out = s.flown.keep(s.out, &s.asked)
	}
	if s.out, s.torn = s.out[:0], false; cap(s.out) > keptOut {
		s.out = nil
	}
}

// again returns those of the requests without a reply that can be asked again, by their identities, as they only read. A later
// write of the same client to the same slot may have been carried out, which the read must not see.
func (s *outboundConn) again(list []open) map[uint64][]byte {
	if !s.torn && len(s.out) > 0 {
		s.flown.batches = append(s.flown.batches, batch{frames: s.out})
	}
	if len(list) == 0 || len(s.flown.batches) == 0 {
		return nil
	}
	type place struct {
		asker Asker
		slot  uint16
	}
	requests, written, unsure := s.flown.requests(list[0].id), map[place]bool{}, map[Asker]bool{}
	for _, q := range slices.Backward(list) {
		asker := q.asker
		if f, ok := asker.(foreign); ok {
			asker = f.asker
		}
		var r wire.Request
		request, table := requests[q.id], s.net.env.Table
		if wire.ParseCall(request, table, &r) == nil && r.Cmd.CannotWrite() {
			continue // it shares no key with what is in flight beside it
		}
		switch known := wire.ParseRequest(request, table, &r) == nil; {
		case !known:
			unsure[asker] = true
		case !r.Cmd.CannotWrite():
			written[place{asker, r.Slot}] = true
		case !unsure[asker] && !written[place{asker, r.Slot}]:
			continue
		}
		delete(requests, q.id)
	}
	return requests
}

// finish ends a frame in s.out that is no client's command, and makes the loop send it.
func (s *outboundConn) finish(start int) {
	s.out = seal(s.out, start)
	s.markDirty()
	log := s.conn.Log()
	if log == nil {
		return
	}
	if last := log.Last(); !s.gated.Empty() || last > log.Committed() {
		s.gated.Add(s.out[start:], last)
		s.out = s.out[:start]
	}
}

// letGo adds to s.out the frames that may leave by now.
func (s *outboundConn) letGo() {
	if s.gated.Empty() {
		return
	}
	log := s.conn.Log()
	if s.net.shared {
		log.Flush()
	} else {
		log.FlushIfLocal() // the loop passes all at the end of its turn
	}
	committed := log.Committed()
	s.out = append(s.out, s.gated.Release(committed)...)
	if !s.gated.Empty() && !s.wakes {
		s.wakes = true
		log.NotifyOnCommit(committed, func() {
			s.conn.PostLoop(func() {
				s.wakes = false
				s.markDirty()
			})
		})
	}
}
