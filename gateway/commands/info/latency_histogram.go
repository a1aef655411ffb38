package info

import (
	"fmt"
	"math/bits"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// latencyHistogram implements LATENCY HISTOGRAM by summing the histograms of all nodes.
func latencyHistogram(s *session.Session, r *session.LocalCall) {
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) {
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its latency data is unavailable"))
			return
		}
		byCommand := map[string]*stats.LatencyHistogram{}
		for _, c := range s.Server.Metrics.List() {
			if c.Latency.Count() > 0 {
				byCommand[c.Info.FullName] = &c.Latency
			}
		}
		for i := range replies {
			addHistograms(byCommand, replies[i].Reply)
		}
		named := namedCommands(s.Server.Table, r.Args[2:])
		n := 0
		for _, info := range named {
			if byCommand[info.FullName] != nil {
				named[n] = info
				n++
			}
		}
		r.Out.Map(n)
		for _, info := range named[:n] {
			r.Out.BulkString(info.FullName)
			writeHistogram(r.Out, byCommand[info.FullName])
		}
	})
}

// latencyHistogramForPeer replies with each command's name, followed by the index and count of each non-empty bucket.
func latencyHistogramForPeer(srv *session.Server, _ [][]byte, w *reply.Writer) {
	var body reply.Writer
	n := 0
	for _, c := range srv.Metrics.List() {
		body.BulkString(c.Info.FullName)
		n++
		for i, calls := range c.Latency {
			if calls > 0 {
				body.Int(int64(i))
				body.Int(int64(calls))
				n += 2
			}
		}
	}
	w.Array(n)
	w.Raw(body.Buf)
}

// addHistograms merges a peer's response into byCommand.
func addHistograms(byCommand map[string]*stats.LatencyHistogram, response []byte) {
	var h *stats.LatencyHistogram
	bucket := int64(-1)
	reply.Elements(response, func(v reply.Value) {
		switch {
		case v.Kind == '$':
			if h = byCommand[string(v.Bulk)]; h == nil {
				h = &stats.LatencyHistogram{}
				byCommand[string(v.Bulk)] = h
			}
			bucket = -1
		case bucket < 0:
			bucket = v.Int
		default:
			if h != nil && bucket < int64(len(h)) {
				h[bucket] += uint64(v.Int)
			}
			bucket = -1
		}
	})
}

// namedCommands returns the named commands and their subcommands, or all commands if names is empty. The result
// contains no duplicates, so a client cannot inflate it by repeating a name.
func namedCommands(table *command.Table, names [][]byte) (list []*command.Info) {
	if len(names) == 0 {
		return append(list, table.All()...)
	}
	seen := make([]bool, table.Len())
	for _, name := range names {
		named := table.ByFullName(name)
		if named == nil || seen[named.ID] {
			continue
		}
		for _, info := range append([]*command.Info{named}, named.Subs()...) {
			if !seen[info.ID] {
				seen[info.ID], list = true, append(list, info)
			}
		}
	}
	return list
}

// writeHistogram writes the number of calls, followed by cumulative counts for bounds of 1, 2, 4, ... microseconds. As
// in Redis, latencies above one second count as one second, and each bound is slightly larger than a power of two.
func writeHistogram(w *reply.Writer, h *stats.LatencyHistogram) {
	const maxNanos = 1 << 30 // about one second
	var bounds, counts []int64
	sum, counted := int64(0), int64(0)
	for i, n := range h {
		sum += int64(n)
		upper := stats.LatencyBucketBound(i)
		// Emit a bound only if it adds calls, and only at a power of two below maxNanos or at the last bucket.
		if last := i == len(h)-1; sum == counted ||
			!last && (upper >= maxNanos || bits.OnesCount64(uint64(upper)) != 1) {
			continue
		}
		bound := min(upper+upper>>7, maxNanos) - 1
		bounds, counts, counted = append(bounds, bound.Microseconds()), append(counts, sum), sum
	}
	w.Map(2)
	w.BulkString("calls")
	w.Int(sum)
	w.BulkString("histogram_usec")
	w.Map(len(bounds))
	for i := range bounds {
		w.Int(bounds[i])
		w.Int(counts[i])
	}
}

// latencystatsSection reports the percentiles listed in latency-tracking-info-percentiles.
func latencystatsSection(w *infoReport) {
	if !w.srv.Admission.Limits().Slow.Tracking {
		return
	}
	names := strings.Fields(w.node.Settings.Value("latency-tracking-info-percentiles"))
	for _, c := range w.srv.Metrics.List() {
		if c.Latency.Count() == 0 {
			continue
		}
		values := make([]string, len(names))
		for i, name := range names {
			p, _ := strconv.ParseFloat(name, 64) // already validated by CONFIG SET
			values[i] = fmt.Sprintf("p%s=%.3f", name, float64(c.Latency.Quantile(p/100))/float64(time.Microsecond))
		}
		w.field("latency_percentiles_usec_"+c.Info.FullName, strings.Join(values, ","))
	}
}
