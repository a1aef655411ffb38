package info

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

var latencyHelpLines = []string{
	"DOCTOR",
	"    Summarizes the latency spikes and suggests remedies.",
	"GRAPH <event>",
	"    Draws a graph of the latency spikes of an event.",
	"HISTOGRAM [<command> ...]",
	"    Returns the cumulative latency distribution of commands, in microseconds.",
	"HISTORY <event>",
	"    Returns the highest latency in milliseconds for each second that exceeded latency-monitor-threshold.",
	"LATEST",
	"    Returns the time and duration of the latest spike of each event, and its all-time maximum.",
	"RESET [<event> ...]",
	"    Clears the history of the given events (default: all events).",
	"Events are \"command\", \"eviction-cycle\" and \"eviction-del\".",
}

func latencyHelp(_ *session.Session, r *session.LocalCall) { handler.WriteHelp(r, latencyHelpLines) }

// latencyForPeer responds to the peer queries of LATENCY DOCTOR, GRAPH, HISTORY and LATEST. For each event it writes
// the maximum latency, followed by the Unix time and the milliseconds of each spike. Events are separated by
// eventSeparator.
func latencyForPeer(srv *session.Server, _ [][]byte, w *reply.Writer) {
	var values []int64
	for e := range stats.EventNames {
		h := srv.Metrics.Latency.History(stats.LatencyEvent(e))
		if e > 0 {
			values = append(values, eventSeparator)
		}
		values = append(values, h.Worst)
		for _, s := range h.Spikes {
			values = append(values, s.Second, s.Millis)
		}
	}
	w.Array(len(values))
	for _, v := range values {
		w.Int(v)
	}
}

const eventSeparator = -1

// histories holds the latency history of each event, indexed by stats.LatencyEvent.
type histories [len(stats.EventNames)]stats.LatencyHistory

// withClusterLatencies merges the latency histories of all nodes and passes the result to respond.
func withClusterLatencies(
	s *session.Session, r *session.LocalCall, respond func(r *session.LocalCall, merged *histories),
) {
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) {
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its latency data is unavailable"))
			return
		}
		var merged histories
		for e := range merged {
			merged[e] = s.Server.Metrics.Latency.History(stats.LatencyEvent(e))
		}
		for i := range replies {
			var n []int64
			reply.Elements(replies[i].Reply, func(v reply.Value) { n = append(n, v.Int) })
			merged.add(n)
		}
		for e := range merged {
			h := &merged[e]
			// If several nodes had a spike in the same second, keep the highest.
			slices.SortFunc(h.Spikes, func(a, b stats.Spike) int {
				return cmp.Or(cmp.Compare(a.Second, b.Second), cmp.Compare(b.Millis, a.Millis))
			})
			h.Spikes = slices.CompactFunc(h.Spikes, func(a, b stats.Spike) bool { return a.Second == b.Second })
			h.Spikes = h.Spikes[max(0, len(h.Spikes)-stats.MaxSpikes):]
		}
		respond(r, &merged)
	})
}

// add merges a peer's response, in the format written by latencyForPeer, into the histories.
func (hs *histories) add(values []int64) {
	for e := 0; e < len(hs) && len(values) > 0; e++ {
		hs[e].Worst = max(hs[e].Worst, values[0])
		for values = values[1:]; len(values) > 1 && values[0] != eventSeparator; values = values[2:] {
			hs[e].Spikes = append(hs[e].Spikes, stats.Spike{Second: values[0], Millis: values[1]})
		}
		values = values[min(1, len(values)):]
	}
}

// byName returns the history of the named event, or an empty history if the event is unknown.
func (hs *histories) byName(name []byte) (h stats.LatencyHistory) {
	if e := slices.Index(stats.EventNames[:], string(name)); e >= 0 {
		h = hs[e]
	}
	return h
}

func latencyLatest(s *session.Session, r *session.LocalCall) {
	withClusterLatencies(s, r, func(r *session.LocalCall, merged *histories) {
		count := 0
		for e := range merged {
			count += min(1, len(merged[e].Spikes))
		}
		r.Out.Array(count)
		for e, h := range merged {
			if len(h.Spikes) == 0 {
				continue
			}
			last := h.Spikes[len(h.Spikes)-1]
			r.Out.Array(4)
			r.Out.BulkString(stats.EventNames[e])
			r.Out.Int(last.Second)
			r.Out.Int(last.Millis)
			r.Out.Int(h.Worst)
		}
	})
}

func latencyHistory(s *session.Session, r *session.LocalCall) {
	withClusterLatencies(s, r, func(r *session.LocalCall, merged *histories) {
		spikes := merged.byName(r.Args[2]).Spikes
		r.Out.Array(len(spikes))
		for _, s := range spikes {
			r.Out.Array(2)
			r.Out.Int(s.Second)
			r.Out.Int(s.Millis)
		}
	})
}

// graphWidth and graphHeight are the dimensions of LATENCY GRAPH, in characters.
const graphWidth, graphHeight = 80, 4

func latencyGraph(s *session.Session, r *session.LocalCall) {
	withClusterLatencies(s, r, func(r *session.LocalCall, merged *histories) {
		h := merged.byName(r.Args[2])
		if len(h.Spikes) == 0 {
			r.Out.Error(reply.Error("ERR No samples available for event '" + handler.OneLine(r.Args[2]) + "'"))
			return
		}
		h.Spikes = h.Spikes[max(0, len(h.Spikes)-graphWidth):]
		r.Out.Verbatim("txt", drawSpikes(string(r.Args[2]), &h, s.Server.Clock.Now().Unix()))
	})
}

// drawSpikes draws one column of # characters per spike. Column heights range from 1 for the lowest spike to
// graphHeight for the highest.
func drawSpikes(event string, h *stats.LatencyHistory, now int64) []byte {
	spikes := h.Spikes
	low, high := spikes[0].Millis, spikes[0].Millis
	for _, s := range spikes {
		low, high = min(low, s.Millis), max(high, s.Millis)
	}
	text := fmt.Appendf(nil, "%s - high %d ms, low %d ms (all time high %d ms)\n%s\n",
		event, high, low, h.Worst, strings.Repeat("-", graphWidth))
	for row := int64(graphHeight - 1); row >= 0; row-- {
		for _, s := range spikes {
			text = append(text, " #"[min(1, max(0, 1+(s.Millis-low)*(graphHeight-1)/max(high-low, 1)-row))])
		}
		text = append(text, '\n')
	}
	return fmt.Appendf(text, "\nFrom %d to %d seconds ago.\n", now-spikes[0].Second, now-spikes[len(spikes)-1].Second)
}

func latencyDoctor(s *session.Session, r *session.LocalCall) {
	if s.Server.Admission.Limits().Slow.SpikeMillis == 0 {
		r.Out.Verbatim("txt", []byte("Latency monitoring is disabled. Enable it with CONFIG SET "+
			"latency-monitor-threshold <milliseconds>.\n"))
		return
	}
	withClusterLatencies(s, r, func(r *session.LocalCall, merged *histories) {
		var text []byte
		for e, h := range merged {
			if len(h.Spikes) == 0 {
				continue
			}
			sum := int64(0)
			for _, s := range h.Spikes {
				sum += s.Millis
			}
			text = fmt.Appendf(text, "%s: %d latency spikes (average %dms), all-time maximum %dms. %s\n",
				stats.EventNames[e], len(h.Spikes), sum/int64(len(h.Spikes)), h.Worst, latencyAdvice[e])
		}
		if text == nil {
			text = []byte("No event has exceeded latency-monitor-threshold.\n")
		}
		r.Out.Verbatim("txt", text)
	})
}

// latencyAdvice holds the advice that LATENCY DOCTOR gives for each event.
var latencyAdvice = [...]string{
	stats.CommandEvent: "Use SLOWLOG GET to find the slow commands. Times include lock waits and round trips " +
		"to other nodes.",
	stats.EvictionCycleEvent: "maxmemory-eviction-tenacity controls how long eviction may run before a command.",
	stats.EvictionDelEvent:   "Large values are slow to free.",
}

// latencyReset implements LATENCY RESET. It replies with the number of events whose history was cleared. If that number
// differs between nodes, it uses the highest.
func latencyReset(s *session.Session, r *session.LocalCall) {
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) {
		n := resetLatency(s.Server, r.Args)
		replies.Each(func(_ topology.MemberNumber, v reply.Value) { n = max(n, v.Int) })
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its latency data may not have been reset"))
			return
		}
		r.Out.Int(n)
	})
}

func latencyResetForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	w.Int(resetLatency(srv, args))
}

func resetLatency(srv *session.Server, args [][]byte) (n int64) {
	for e, name := range stats.EventNames {
		named := slices.ContainsFunc(args[2:], func(arg []byte) bool { return string(arg) == name })
		if (len(args) == 2 || named) && srv.Metrics.Latency.Reset(stats.LatencyEvent(e)) {
			n++
		}
	}
	return n
}
