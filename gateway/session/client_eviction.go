package session

import (
	"cmp"
	"slices"
	"sync"
)

// clientMemory keeps what all clients of the node take within maxmemory-clients.
type clientEviction struct {
	mu sync.Mutex // held while all clients are weighed
}

// entryBytes is about what a subscription, a watched key or a followed prefix takes in addition to its name.
const entryBytes = 96

// queuedArgBytes is about what an argument in a MULTI queue takes in addition to its length.
const queuedArgBytes = 32

// Bytes returns about how much memory the node has in use for the client.
func (i *ClientInfo) Bytes() int64 {
	entries, names := i.Subs+i.Watches, i.SubBytes+i.WatchBytes
	if i.Tracking != nil {
		entries += len(i.Tracking.Prefixes)
		for _, prefix := range i.Tracking.Prefixes {
			names += len(prefix)
		}
	}
	queue := i.QueuedBytes + i.QueuedArgs*queuedArgBytes
	return int64(i.Unread + i.Unsent + queue + i.ArgBytes + i.LargeArgSize + entries*entryBytes + names)
}

// limitedBytes returns the bytes that count toward maxmemory-clients if the client has this much unsent output. Links to
// Redis servers do not count, because they have limits of their own.
func (i *ClientInfo) limitedBytes(unsent int) int64 {
	if !i.Link.Is(RoleClient) {
		return 0
	}
	return i.Bytes() + int64(unsent-i.Unsent)
}

// weigh counts the session's memory at the end of its turn, and evicts clients if together they use too much.
func (s *Session) accountMemory() {
	i := &s.shared.info // Only this goroutine changes it.
	n, announced := i.limitedBytes(max(int(s.Conn.Unsent()), len(s.Conn.W.Buf))), int64(i.LargeArgSize)
	if !s.setMemoryUsage(n-announced) && announced == 0 {
		return
	}
	if limit := s.Server.Env.Config.Load().MaxClients; limit > 0 && s.Server.clientBytes()+announced > limit {
		s.Server.evictClients(s, n)
	}
}

// EvictClients closes the connections of those who take most, as long as all clients together have more than
// maxmemory-clients, but none that have said CLIENT NO-EVICT ON. It may be called from any goroutine.
func (srv *Server) EvictClients() { srv.evictClients(nil, 0) }

// evictClients is EvictClients where one session has just been weighed. Its size is then weight, which includes the
// output of its current turn. weighed may be nil.
func (srv *Server) evictClients(current *Session, currentBytes int64) {
	limit, m := srv.Env.Config.Load().MaxClients, &srv.admission.eviction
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
	total := int64(0)
	for _, s := range srv.Clients() {
		i := s.Info()
		c := candidate{s, currentBytes}
		if s != current {
			c.bytes = i.limitedBytes(i.Unsent)
			s.setMemoryUsage(c.bytes - int64(i.LargeArgSize))
		}
		if total += c.bytes; !i.NoEvict && c.bytes > 0 {
			candidates = append(candidates, c)
		}
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int { return cmp.Compare(b.bytes, a.bytes) })
	for _, c := range candidates {
		if total <= limit {
			break
		}
		total -= c.bytes
		c.Kill()
		srv.Stats.EvictedClients.Add(1)
	}
}
