package session

import (
	"cmp"
	"slices"
)

// EntryBytes is the approximate overhead of a subscription, watched key or tracked prefix, excluding its name.
const EntryBytes = 96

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
	return int64(i.Unread + i.Unsent + queue + i.ArgBytes + i.LargeArgSize + entries*EntryBytes + names)
}

// limitedBytes returns the bytes that count toward maxmemory-clients, given the size of the client's unsent output.
// Replication links to Redis servers do not count, because they have their own limits.
func (i *ClientInfo) limitedBytes(unsent int) int64 {
	if !i.Link.Is(RoleClient) {
		return 0
	}
	return i.Bytes() + int64(unsent-i.Unsent)
}

// accountMemory updates the session's memory usage at the end of an iteration, and evicts clients if their total
// exceeds the limit.
func (s *Session) accountMemory() {
	i := &s.shared.info // No lock is needed, because only this goroutine modifies it.
	n, announced := i.limitedBytes(max(int(s.Conn.Unsent()), len(s.Conn.W.Buf))), int64(i.LargeArgSize)
	// A large argument that is still arriving is not recorded, but its announced size counts toward the limit.
	if !s.setMemoryUsage(n-announced) && announced == 0 {
		return
	}
	if limit := s.Server.Shards.Config().MaxClientBytes; limit > 0 && s.Server.ClientBytes()+announced > limit {
		s.Server.evictClients(s, n)
	}
}

// EvictClients disconnects the clients that use the most memory until the total is within maxmemory-clients. It skips
// clients that have set CLIENT NO-EVICT ON. It may be called from any goroutine.
func (srv *Server) EvictClients() { srv.evictClients(nil, 0) }

// evictClients implements EvictClients. If current is not nil, it is a session that has just been measured, and
// currentBytes is its size including the output of the current iteration.
func (srv *Server) evictClients(current *Session, currentBytes int64) {
	limit := srv.Shards.Config().MaxClientBytes
	if limit == 0 {
		return
	}
	srv.Clients.evictMu.Lock()
	defer srv.Clients.evictMu.Unlock()
	type candidate struct {
		*Session
		bytes int64
	}
	var candidates []candidate
	total := srv.Shards.Search.Cursors.Bytes()
	for _, s := range srv.Clients.List() {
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

// ClientBytes returns the memory that all clients and search cursors use, as of their last measurement.
func (srv *Server) ClientBytes() int64 {
	return srv.Clients.bytes.Load() + srv.Stats.PartialArgBytes.Load() + srv.Shards.Search.Cursors.Bytes()
}

const (
	// bufferGranularity is the unit in which client memory is counted, so that a typical iteration does not change the
	// shared total.
	bufferGranularity = 4 << 10
	// sessionRemoved is the value of sharedState.buffered after the session has ended.
	sessionRemoved = -1
)

// setMemoryUsage records that the session now uses n bytes, and reports whether its usage has grown. n is
// sessionRemoved if the session has ended. It excludes a large argument that is still arriving, which
// Stats.PartialArgBytes counts. setMemoryUsage may be called from any goroutine.
func (s *Session) setMemoryUsage(n int64) (grown bool) {
	if n != sessionRemoved {
		n = max(n, 0) &^ (bufferGranularity - 1)
	}
	for {
		before := s.shared.buffered.Load()
		if before == n || before == sessionRemoved {
			return false
		}
		if s.shared.buffered.CompareAndSwap(before, n) {
			s.Server.Clients.bytes.Add(max(n, 0) - before)
			return n > before
		}
	}
}

// RecountClientMemory measures all clients again, because output can be sent without the session running an iteration.
func (srv *Server) RecountClientMemory() {
	unread, unsent := 0, 0
	srv.Clients.each(func(s *Session) {
		info := s.Info()
		s.setMemoryUsage(info.limitedBytes(info.Unsent) - int64(info.LargeArgSize))
		unread, unsent = max(unread, info.Unread), max(unsent, info.Unsent)
	})
	srv.Samples.SetBuffers(int64(unread), int64(unsent))
}
