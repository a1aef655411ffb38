package conn

import (
	"fmt"
	godebug "runtime/debug"
	"runtime/metrics"
	"strings"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/admin"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/reply"
)

// memory is what a node has in use, in bytes. used is the sum of its shards, its replicas and its overhead.
type memory struct {
	replicas, used, peak, resident int64
	overhead                       session.Overhead
}

func (w *report) memory() memory {
	m := memory{replicas: w.srv.Env.Memory.Replicas.Load(), overhead: w.srv.Overhead(), resident: process.Look().resident}
	m.used = w.own.Used + m.replicas + m.overhead.Total()
	m.peak = w.srv.Samples.Peak(m.used)
	return m
}

// active is the memory in use with what fragmentation takes.
func (m *memory) active(w *report) int64 { return m.used - w.own.Used + w.own.Resident }

// statsWord in place of a key tells the programs of INFO that MEMORY STATS is wanted.
const memoryStatsArg = "stats"

func memoryStats(s *session.Session, r *session.LocalCall) {
	cmd, args := s.Server.Env.Find(reportName(s, false)), [][]byte{[]byte(memoryStatsArg), totals{}.encode()}
	if r.Tx != nil {
		r.Tx.Then(cmd, args)
		return
	}
	r.Delegate(s, &saga.Call{Cmd: cmd, Args: args, DB: *r.DB})
}

// memoryStats has Redis's fields; what Troupe does not have takes nothing.
func (w *report) memoryStats(out *reply.Writer) {
	m, keys := w.memory(), int64(0)
	for _, db := range w.own.DBs {
		keys += db.Keys
	}
	part := func(a, b int64) float64 { return float64(a) / float64(max(b, 1)) }
	fields := []any{
		"peak.allocated", m.peak, "total.allocated", m.used, "startup.allocated", int64(0), "replication.backlog", m.overhead.Backlog,
		"clients.slaves", m.overhead.Downstream, "clients.normal", m.overhead.Clients, "cluster.links", int64(0), "aof.buffer", int64(0),
		"lua.caches", int64(w.srv.Env.Scripts.Stats().Bytes),
		"functions.caches", int64(w.srv.Env.Scripts.Functions().Bytes()),
	}
	for i, db := range w.own.DBs {
		if db.Keys > 0 {
			fields = append(fields, fmt.Sprintf("db.%d", i), db)
		}
	}
	fields = append(fields,
		"overhead.total", m.used-w.own.Used, "keys.count", keys, "keys.bytes-per-key", w.own.Used/max(keys, 1),
		"dataset.bytes", w.own.Used, "dataset.percentage", 100*part(w.own.Used, m.used), "peak.percentage", 100*part(m.used, m.peak),
		"allocator.allocated", m.used, "allocator.active", m.active(w), "allocator.resident", m.resident,
		"allocator-fragmentation.ratio", part(m.active(w), m.used), "allocator-fragmentation.bytes", m.active(w)-m.used,
		"allocator-rss.ratio", part(m.resident, m.active(w)), "allocator-rss.bytes", m.resident-m.active(w),
		"rss-overhead.ratio", float64(1), "rss-overhead.bytes", int64(0),
		"fragmentation", part(m.resident, m.used), "fragmentation.bytes", m.resident-m.used,
	)
	out.Map(len(fields) / 2)
	for _, f := range fields {
		switch v := f.(type) {
		case string:
			out.BulkString(v)
		case int64:
			out.Int(v)
		case admin.DB:
			out.Map(3)
			for i, name := range []string{"main", "expires", "slot-to-keys"} {
				out.BulkString("overhead.hashtable." + name)
				out.Int([]int64{v.Keys * data.TableBytes, 0, 0}[i]) // one table has all three
			}
		case float64:
			out.Double(v)
		}
	}
}

// Bounds of what MEMORY DOCTOR calls wrong.
const (
	littleMemory = 5 << 20 // in use: then nothing can be said
	manyTimes    = 1.5     // the peak to what is in use, and what is resident to that
	largeBuffer  = 1 << 20 // of one client
	// programMemory is about what the program and Go's runtime keep resident. It is not part of used_memory.
	programMemory = 64 << 20
)

func memoryDoctor(s *session.Session, r *session.LocalCall) {
	samples := &s.Server.Samples
	used, resident, limit := s.Server.UsedMemory(), process.Look().resident, s.Server.Limits.Load().MaxMemory
	peak := samples.Peak(used)
	unread, unsent := samples.Buffers()
	var found []string
	if float64(peak) > manyTimes*float64(used) {
		found = append(found, "Peak memory: "+human(peak)+" were in use once, "+human(used)+" are now. What is free is used again or given back by and by; MEMORY PURGE does it at once.")
	}
	if float64(resident-programMemory) > manyTimes*float64(used) {
		found = append(found, "Resident memory: the process has "+human(resident)+" from the system, and "+human(used)+" are in use. MEMORY PURGE gives back what is free.")
	}
	if max(unread, unsent) > largeBuffer {
		found = append(found, "Client buffers: one client has "+human(max(unread, unsent))+" unread or unsent. CLIENT LIST shows which.")
	}
	if counted := s.Server.Env.Memory.Used(); limit > 0 && counted > limit/10*9 {
		found = append(found, "Limit: data takes "+human(counted)+" of maxmemory "+human(limit)+
			". Above it, keys are evicted or writes are refused, depending on maxmemory-policy.")
	}
	text := "No problem was found with this node's memory.\n"
	switch {
	case used < littleMemory:
		text = "This node is empty or uses very little memory: nothing can be said of it.\n"
	case len(found) > 0:
		text = "Found with this node's memory:\n\n * " + strings.Join(found, "\n * ") + "\n"
	}
	r.Out.Verbatim("txt", []byte(text))
}

func memoryMallocStats(_ *session.Session, r *session.LocalCall) {
	var samples []metrics.Sample
	for _, m := range metrics.All() {
		if m.Kind == metrics.KindUint64 && (strings.HasPrefix(m.Name, "/memory/") || strings.HasPrefix(m.Name, "/gc/heap/")) {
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

// memoryPurge takes tens of milliseconds on a large heap, so it does not keep the event loop.
func memoryPurge(s *session.Session, r *session.LocalCall) {
	if r.Tx != nil {
		godebug.FreeOSMemory()
		r.Out.OK()
		return
	}
	r.AskOthers(s, func(r *session.LocalCall, a session.Answers) {
		r.Later(s, func(done func(any)) {
			go func() {
				godebug.FreeOSMemory()
				done(nil)
			}()
		}, func(r *session.LocalCall, _ any) {
			if silent := s.Server.Silent(a); silent != "" {
				r.Out.Error(errSilent(silent, "it may keep free memory"))
				return
			}
			r.Out.OK()
		})
	})
}

func memoryPurgeHere(_ *session.Server, _ [][]byte, w *reply.Writer) {
	go godebug.FreeOSMemory()
	w.OK()
}
