package session

import (
	"cmp"
	"slices"
	"sync"

	"github.com/troupedb/troupe/gateway/redisync"
)

// clientEviction serializes the evictions that enforce maxmemory-clients.
type clientEviction struct {
	mu sync.Mutex // held while all clients are measured and evicted
}

// entryBytes is the approximate overhead of a subscription, watched key or tracked prefix, excluding its name.
const entryBytes = 96

// queuedArgBytes is the approximate overhead of an argument in a MULTI queue, excluding its contents.
const queuedArgBytes = 32

// Bytes returns the approximate amount of memory that the node uses for the client.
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

// limitedBytes returns the bytes that count toward maxmemory-clients, given the size of the client's unsent output.
// Replication links to Redis servers do not count, because they have their own limits.
func (i *ClientInfo) limitedBytes(unsent int) int64 {
	if !i.Link.Is(redisync.RoleClient) {
		return 0
	}
	return i.Bytes() + int64(unsent-i.Unsent)
}

// accountMemory updates the session's memory usage at the end of an iteration, and evicts clients if their total
// exceeds the limit.
func (s *Session) accountMemory() {
	i := &s.shared.info // No lock is needed, because only this goroutine modifies it.
	n, announced := i.limitedBytes(max(int(s.Conn.Unsent()), len(s.Conn.W.Buf))), int64(i.LargeArgSize)
	if !s.setMemoryUsage(n-announced) && announced == 0 {
		return
	}
	if limit := s.Server.Env.Config.Load().MaxClients; limit > 0 && s.Server.clientBytes()+announced > limit {
		s.Server.evictClients(s, n)
	}
}

// EvictClients disconnects the clients that use the most memory until the total is within maxmemory-clients. It skips
// clients that have set CLIENT NO-EVICT ON. It may be called from any goroutine.
func (srv *Server) EvictClients() { srv.evictClients(nil, 0) }

// evictClients implements EvictClients. If current is not nil, it is a session that has just been measured, and
// currentBytes is its size including the output of the current iteration.
func (srv *Server) evictClients(current *Session, currentBytes int64) {
	limit, eviction := srv.Env.Config.Load().MaxClients, &srv.admission.eviction
	if limit == 0 {
		return
	}
	eviction.mu.Lock()
	defer eviction.mu.Unlock()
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
