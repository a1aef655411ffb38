package info

import (
	"fmt"
	godebug "runtime/debug"
	"runtime/metrics"
	"strings"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/memory"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/admin"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/reply"
)

// memoryUsage is a node's memory usage in bytes. used is the sum of the primary shards, the replicas and the overhead.
type memoryUsage struct {
	replicas, used, peak, resident int64
	overhead                       memory.Overhead
}

func (w *infoReport) memory() memoryUsage {
	m := memoryUsage{
		replicas: w.srv.Shards.Memory.Replicas.Load(), overhead: w.node.Memory.Overhead(),
		resident: process.Sample().resident,
	}
	m.used = w.nodeStats.Used + m.replicas + m.overhead.Total()
	m.peak = w.srv.Samples.UpdatePeak(m.used)
	return m
}

// active returns the memory in use, including fragmentation.
func (m *memoryUsage) active(w *infoReport) int64 {
	return m.used - w.nodeStats.Used + w.nodeStats.Resident
}

// memoryStatsArg selects the output of MEMORY STATS, which reuses the saga programs that implement INFO (see
// infoProgramName). It takes the place of the command name, which is argument 0.
const memoryStatsArg = "stats"

func memoryStats(s *session.Session, r *session.LocalCall) {
	cmd, args := s.Server.Table.Find(infoProgramName(s, false)), [][]byte{[]byte(memoryStatsArg), totals{}.encode()}
	if r.Tx != nil {
		r.Tx.Then(cmd, args)
		return
	}
	r.Delegate(s, &saga.Call{Cmd: cmd, Args: args, DB: *r.DB})
}

// writeMemoryStats writes the reply to MEMORY STATS. The reply has the same fields as in Redis. Fields that do not
// apply to Troupe are zero. backup.backlog is added while backups are on.
func (w *infoReport) writeMemoryStats(out *reply.Writer) {
	m, keys := w.memory(), int64(0)
	for _, db := range w.nodeStats.DBs {
		keys += db.Keys
	}
	fraction := func(a, b int64) float64 { return float64(a) / float64(max(b, 1)) }
	fields := []any{
		"peak.allocated", m.peak,
		"total.allocated", m.used,
		"startup.allocated", int64(0),
		"replication.backlog", m.overhead.Backlog,
		"replica.fullsync.buffer", int64(0),
		"clients.slaves", m.overhead.Downstream,
		"clients.normal", m.overhead.Clients,
		"clients.normal.shared", int64(0),
		"clients.normal.unshared", m.overhead.Clients,
		"cluster.links", int64(0),
		"aof.buffer", int64(0),
		"lua.caches", int64(w.srv.Scripts.Stats().Bytes),
		"functions.caches", int64(w.srv.Scripts.Functions().Bytes()),
	}
	if w.node.Archiver.Status().URL != "" {
		fields = append(fields, "backup.backlog", m.overhead.Backup)
	}
	for i, db := range w.nodeStats.DBs {
		if db.Keys > 0 {
			fields = append(fields, fmt.Sprintf("db.%d", i), db)
		}
	}
	fields = append(fields,
		"overhead.db.hashtable.lut", keys*data.TableBytes,
		"overhead.total", m.used-w.nodeStats.Used,
		"keys.count", keys,
		"keys.bytes-per-key", w.nodeStats.Used/max(keys, 1),
		"dataset.bytes", w.nodeStats.Used,
		"dataset.percentage", 100*fraction(w.nodeStats.Used, m.used),
		"peak.percentage", 100*fraction(m.used, m.peak),
		"allocator.allocated", m.used,
		"allocator.active", m.active(w),
		"allocator.resident", m.resident,
		"allocator.muzzy", int64(0),
		"allocator-fragmentation.ratio", fraction(m.active(w), m.used),
		"allocator-fragmentation.bytes", m.active(w)-m.used,
		"allocator-rss.ratio", fraction(m.resident, m.active(w)),
		"allocator-rss.bytes", m.resident-m.active(w),
		"rss-overhead.ratio", float64(1),
		"rss-overhead.bytes", int64(0),
		"fragmentation", fraction(m.resident, m.used),
		"fragmentation.bytes", m.resident-m.used,
	)
	out.Map(len(fields) / 2)
	for _, f := range fields {
		switch v := f.(type) {
		case string:
			out.BulkString(v)
		case int64:
			out.Int(v)
		case admin.DB:
			out.Map(2)
			out.BulkString("overhead.hashtable.main")
			out.Int(v.Keys * data.TableBytes)
			out.BulkString("overhead.hashtable.expires")
			out.Int(0) // A key's expiry is stored in its record.
		case float64:
			out.Double(v)
		}
	}
}

// These are the thresholds that MEMORY DOCTOR uses.
const (
	doctorMinMemory       = 5 << 20 // below this usage, no diagnosis is made
	doctorMaxRatio        = 1.5     // limit for peak/used and resident/used
	doctorMaxClientBuffer = 1 << 20 // limit for the buffers of one client
	// runtimeResidentBytes is the approximate resident size of the executable and the Go runtime. It is not part of
	// used_memory.
	runtimeResidentBytes = 64 << 20
)

func (rp *Reporter) memoryDoctor(s *session.Session, r *session.LocalCall) {
	samples := s.Server.Samples
	used, resident, limit := rp.Memory.Used(), process.Sample().resident, s.Server.Admission.Limits().MaxMemory
	peak := samples.UpdatePeak(used)
	maxInput, maxOutput := samples.Buffers()
	var problems []string
	if float64(peak) > doctorMaxRatio*float64(used) {
		problems = append(problems, "Peak memory: usage reached "+humanBytes(peak)+" and is now "+humanBytes(used)+
			". The memory of deleted keys is compacted and returned to the system in the background.")
	}
	if float64(resident-runtimeResidentBytes) > doctorMaxRatio*float64(used) {
		problems = append(problems, "Resident memory: the process occupies "+humanBytes(resident)+", but only "+
			humanBytes(used)+" is in use. The memory of deleted keys is compacted in the background. "+
			"Run MEMORY PURGE to return the free part of the Go heap to the system now.")
	}
	if max(maxInput, maxOutput) > doctorMaxClientBuffer {
		problems = append(problems, "Client buffers: one client has "+humanBytes(max(maxInput, maxOutput))+
			" of unread input or unsent output. Run CLIENT LIST to identify it.")
	}
	if counted := s.Server.Shards.Memory.Used(); limit > 0 && counted > limit/10*9 {
		problems = append(problems, "Limit: data uses "+humanBytes(counted)+" of maxmemory "+humanBytes(limit)+
			". Above the limit, keys are evicted or writes are rejected, depending on maxmemory-policy.")
	}
	text := "No memory problems were found on this node.\n"
	switch {
	case used < doctorMinMemory:
		text = "This node is empty or uses very little memory, so no diagnosis is possible.\n"
	case len(problems) > 0:
		text = "Memory problems found on this node:\n\n * " + strings.Join(problems, "\n * ") + "\n"
	}
	r.Out.Verbatim("txt", []byte(text))
}

func memoryMallocStats(_ *session.Session, r *session.LocalCall) {
	var samples []metrics.Sample
	for _, m := range metrics.All() {
		if m.Kind == metrics.KindUint64 &&
			(strings.HasPrefix(m.Name, "/memory/") || strings.HasPrefix(m.Name, "/gc/heap/")) {
			samples = append(samples, metrics.Sample{Name: m.Name})
		}
	}
	metrics.Read(samples)
	var text []byte
	for _, m := range samples {
		text = fmt.Appendf(text, "%s %d\n", m.Name, m.Value.Uint64())
	}
	r.Out.Verbatim("txt", text)
}

// memoryPurge implements MEMORY PURGE. Purging takes tens of milliseconds on a large heap, so it runs off the event
// loop unless it is part of a transaction.
func memoryPurge(s *session.Session, r *session.LocalCall) {
	if r.Tx != nil {
		godebug.FreeOSMemory()
		r.Out.OK()
		return
	}
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) {
		r.Async(s, func(done func(any)) {
			go func() {
				godebug.FreeOSMemory()
				done(nil)
			}()
		}, func(r *session.LocalCall, _ any) {
			if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
				r.Out.Error(handler.ErrUnresponsive(unresponsive, "its free memory may not have been released"))
				return
			}
			r.Out.OK()
		})
	})
}

func memoryPurgeForPeer(_ *session.Server, _ [][]byte, w *reply.Writer) {
	go godebug.FreeOSMemory()
	w.OK()
}
