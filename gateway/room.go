package gateway

import (
	"errors"
	"math"
	"sync"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/keyspace"
)

// topicRoom is the topic of messages that say whether their node is full: it has more in use than maxmemory, and nothing
// to evict. Others then refuse what needs memory there before it begins. A full node says so again and again.
const topicRoom peer.Topic = 'R'

var errRoom = errors.New("whether a node is full is one byte")

// hearRoom returns the listener of topicRoom.
func hearRoom(g *Gateway) peer.Listener {
	return func(from directory.Number, content []byte, _ func([]byte)) error {
		if len(content) != 1 || content[0] > 1 {
			return errRoom
		}
		session.NoteFull(g.Server, from, content[0] == 1)
		return nil
	}
}

// room is what the other nodes were told last.
type room struct {
	mu   sync.Mutex
	full bool
}

// tell tells the other nodes when this one becomes full or has room again; with again, also that it is still full.
func (r *room) tell(g *Gateway, again bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	m, d := g.Node.Env.Memory, g.Node.Env.Where.Load()
	full := m.Over() && !evicts(g)
	if full == r.full && (!full || !again) || d.Mixed { // a node of an older version does not know the topic
		return
	}
	r.full = full
	content := []byte{0}
	if full {
		content[0] = 1
	}
	for i := range d.Members {
		if n := d.Members[i].Number; n != d.Self && d.Members[i].State != directory.Down {
			g.streams.Tell(n, topicRoom, content)
		}
	}
}

// evicts tells whether the node can make room.
func evicts(g *Gateway) bool {
	return !g.Node.Env.Memory.Barren() && g.Node.Env.Config.Load().Policy != keyspace.NoEviction
}

// spare returns for how many more bytes of copies the node has room. One that evicts gives its own keys for them.
func spare(g *Gateway) int64 {
	switch m := g.Node.Env.Memory; {
	case m.Limit() == 0:
		return math.MaxInt64
	case evicts(g):
		return m.Limit() - m.Copies()
	default:
		return m.Limit() - m.Used()
	}
}
