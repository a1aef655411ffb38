package txn

// sweep rebuilds the committed table of a home that has lost data. Such a home cannot presume abort, because it may
// have lost a decision that some participants have already applied. It asks every shard which of the home's
// transactions are prepared or done there, and decides them again in a way that keeps the surviving shards in agreement
// (I9).
//
// A sweep keeps its state only in memory, and starts over if the home's epoch changes.
type sweep struct {
	lostBefore uint64          // the sweep covers the home's epochs before this one
	reports    map[int]*report // by shard
	ticks      int
}

// report is one shard's response to a sweep.
type report struct {
	epoch, lostBefore uint64
	prepared          map[ID][]ShardEpoch // the participants of each transaction
	done              map[ID]bool
}

// tickSweep starts a sweep if the home has lost data, and asks the shards that have not reported yet.
func (h *Home) tickSweep(out *Actions) {
	if h.canPresumeAbort() || LostSince(h.catalog, h.self.Shard, h.self.Epoch) {
		return
	}
	if h.sweep == nil {
		h.sweep = &sweep{lostBefore: h.catalog.LostBefore(h.self.Shard), reports: map[int]*report{}}
	}
	s := h.sweep
	if s.ticks%resendTicks == 0 {
		m := Message{Kind: Sweep, Home: h.self, LostBefore: s.lostBefore, Relay: s.ticks >= relayTicks}
		for shard := range h.catalog.ShardCount() {
			if s.reports[shard] == nil {
				m.Shards = append(m.Shards, ShardEpoch{Shard: shard})
			}
		}
		out.Send = append(out.Send, m)
	}
	s.ticks++
}

// recordReport adds a report to the running sweep, and completes the sweep once all shards have reported.
func (h *Home) recordReport(m *Message, out *Actions) {
	s, from := h.sweep, m.Shards[0]
	if s == nil || m.Home != h.self || from.Shard >= h.catalog.ShardCount() || s.reports[from.Shard] != nil {
		return
	}
	r := &report{epoch: from.Epoch, lostBefore: m.LostBefore, prepared: map[ID][]ShardEpoch{}, done: map[ID]bool{}}
	for _, v := range m.Prepared {
		r.prepared[v.ID] = v.Participants
	}
	for _, id := range m.Done {
		r.done[id] = true
	}
	s.reports[from.Shard] = r
	if len(s.reports) == h.catalog.ShardCount() {
		h.completeSweep(out)
	}
}

// completeSweep commits the transactions that may have been committed before the loss. All others are aborted as soon
// as the home answers an Ask again. That includes the decisions that the home still has, because a stale copy can have
// one that never committed, and that a later primary has presumed to be aborted.
func (h *Home) completeSweep(out *Actions) {
	s := h.sweep
	preparedAt := map[ID][]ShardEpoch{}
	for shard := range len(s.reports) {
		for id := range s.reports[shard].prepared { // iteration order does not matter
			preparedAt[id] = append(preparedAt[id], ShardEpoch{Shard: shard, Epoch: s.reports[shard].epoch})
		}
	}
	decided := sortedIDs(h.tables.committed)
	for _, id := range decided {
		h.forget(id, out)
	}
	h.acked = h.acked[:0]
	for _, id := range sortedIDs(preparedAt) {
		if s.mustCommit(id, s.reports[preparedAt[id][0].Shard].prepared[id], contains(decided, id)) {
			h.commit(id, h.inherited, preparedAt[id], out)
		}
	}
	h.tables.setSwept(s.lostBefore)
	out.Log = appendUint(append(out.Log, opSwept), s.lostBefore)
	h.sweep = nil
}

// mustCommit reports whether a transaction that is prepared somewhere must commit. wasDecided is set if the home still
// had its decision.
//
// The participants that have lost no data decide, if any of them is still prepared: the transaction commits if one has
// applied it, or if all have prepared it, in which case the client may have received OK. Otherwise the outcome concerns
// only participants that have lost data, and any sign of a commit counts.
func (s *sweep) mustCommit(id ID, participants []ShardEpoch, wasDecided bool) bool {
	var survivors, prepared int
	survivorDone, anyDone := false, false
	for _, p := range participants {
		r := s.reports[p.Shard]
		if r == nil { // Only a corrupt entry can name a shard that does not exist.
			continue
		}
		anyDone = anyDone || r.done[id]
		if p.Epoch < r.lostBefore {
			continue
		}
		survivors, survivorDone = survivors+1, survivorDone || r.done[id]
		if _, ok := r.prepared[id]; ok {
			prepared++
		}
	}
	if prepared == 0 {
		return wasDecided || anyDone
	}
	return survivorDone || prepared == survivors
}
