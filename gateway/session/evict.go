package session

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
)

// clientMemory keeps what all clients of the node take within maxmemory-clients.
type clientMemory struct {
	mu sync.Mutex // held while all clients are weighed
	// most is what they took then, and all that they have grown by since: they may have less.
	most atomic.Int64
}

// entryBytes is about what a subscription, a watched key or a followed prefix takes, without a long name.
const entryBytes = 96

// buffered returns what the client's buffers take.
func (i *ClientInfo) buffered() int64 { return int64(i.Unread + i.Unsent + i.QueuedBytes) }

// Bytes returns about how much memory the node has in use for the client.
func (i *ClientInfo) Bytes() int64 {
	entries := i.Subs + i.Watches
	if i.Tracking != nil {
		entries += len(i.Tracking.Prefixes)
	}
	return i.buffered() + int64(i.Words+i.Word+entries*entryBytes)
}

// weigh notes by how much a session has grown, on its loop, and evicts clients if they may have too much then.
func weigh(s *Session) {
	i := s.Info()
	i.Unsent = max(i.Unsent, len(s.Conn.W.Buf))
	now := i.Bytes()
	grown := now - s.public.weight.Swap(now)
	if grown > 0 && s.Server.admission.memory.most.Add(grown) > s.Server.Env.Config.Load().MaxClients {
		evictClients(s.Server, s)
	}
}

// EvictClients closes the connections of those who take most, as long as all clients together have more than
// maxmemory-clients, but none that have said CLIENT NO-EVICT ON. It may be called from any goroutine.
func EvictClients(srv *Server) { evictClients(srv, nil) }

// evictClients is EvictClients where one session has just been weighed, with its output of this turn; nil: none has.
func evictClients(srv *Server, weighed *Session) {
	limit, m := srv.Env.Config.Load().MaxClients, &srv.admission.memory
	if limit == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	type candidate struct {
		*Session
		bytes int64
	}
	var candidates []candidate
	all := int64(0)
	for _, s := range srv.Clients() {
		i := s.Info()
		if s != weighed {
			s.public.weight.Store(i.Bytes())
		}
		c := candidate{s, s.public.weight.Load()}
		if !i.Link.Is(RoleClient) { // links to Redis servers have limits of their own
			continue
		}
		if all += c.bytes; !i.NoEvict && c.bytes > 0 {
			candidates = append(candidates, c)
		}
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int { return cmp.Compare(b.bytes, a.bytes) })
	for _, c := range candidates {
		if all <= limit {
			break
		}
		all -= c.bytes
		c.Kill()
		srv.Stats.EvictedClients.Add(1)
	}
	m.most.Store(all)
}
