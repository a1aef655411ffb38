package commands

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

var latencyHelpLines = []string{
	"DOCTOR",
	"    Says in words what was slow.",
	"GRAPH <event>",
	"    Draws the event's latencies.",
	"HISTOGRAM [<command> ...]",
	"    How many calls of commands took how long at most, in microseconds.",
	"HISTORY <event>",
	"    Seconds with a latency above latency-monitor-threshold, and the worst of each, in milliseconds.",
	"LATEST",
	"    Of each event: when it was last above the threshold, how long it took, and the longest ever.",
	"RESET [<event> ...]",
	"    Forgets the events that are named, or all.",
	"Events are \"command\", \"eviction-cycle\" and \"eviction-del\".",
}

func latencyHelp(_ *session.Session, r *session.LocalCall) { writeHelp(r, latencyHelpLines) }

// latencyHere answers all questions but RESET: of each event the worst latency, and then pairs of second and milliseconds,
// with nextEvent between two events.
func latencyForPeer(srv *session.Server, _ [][]byte, w *reply.Writer) {
	var n []int64
	for e := range session.EventNames {
		h := srv.Metrics.Latency.History(session.LatencyEvent(e))
		if e > 0 {
			n = append(n, eventSeparator)
		}
		n = append(n, h.Worst)
		for _, s := range h.Spikes {
			n = append(n, s.Second, s.Millis)
		}
	}
	w.Array(len(n))
	for _, v := range n {
		w.Int(v)
	}
}

const eventSeparator = -1

// histories are the latencies of events, by session.Event.
type histories [len(session.EventNames)]session.LatencyHistory

// withSpikes gives then the latencies of all nodes as if they were one.
func withClusterLatencies(s *session.Session, r *session.LocalCall, then func(r *session.LocalCall, all *histories)) {
	r.QueryPeers(s, func(r *session.LocalCall, a session.PeerReplies) {
		if unresponsive := s.Server.Unresponsive(a); unresponsive != "" {
			r.Out.Error(errUnresponsive(unresponsive, "its latencies are not known"))
			return
		}
		var all histories
		for e := range all {
			all[e] = s.Server.Metrics.Latency.History(session.LatencyEvent(e))
		}
		for i := range a {
			var n []int64
			reply.Elements(a[i].Reply, func(v reply.Value) { n = append(n, v.Int) })
			all.add(n)
		}
		for e := range all {
			h := &all[e]
			slices.SortFunc(h.Spikes, func(a, b session.Spike) int {
				return cmp.Or(cmp.Compare(a.Second, b.Second), cmp.Compare(b.Millis, a.Millis))
			})
			h.Spikes = slices.CompactFunc(h.Spikes, func(a, b session.Spike) bool { return a.Second == b.Second })
			h.Spikes = h.Spikes[max(0, len(h.Spikes)-session.MaxSpikes):]
		}
		then(r, &all)
	})
}

// add adds what another node has answered.
func (all *histories) add(n []int64) {
	for e := 0; e < len(all) && len(n) > 0; e++ {
		all[e].Worst = max(all[e].Worst, n[0])
		for n = n[1:]; len(n) > 1 && n[0] != eventSeparator; n = n[2:] {
			all[e].Spikes = append(all[e].Spikes, session.Spike{Second: n[0], Millis: n[1]})
		}
		n = n[min(1, len(n)):]
	}
}

// of returns the latencies of the event with this name, none if there is no such event.
func (all *histories) byName(name []byte) (h session.LatencyHistory) {
	if e := slices.Index(session.EventNames[:], string(name)); e >= 0 {
		h = all[e]
	}
	return h
}

func latencyLatest(s *session.Session, r *session.LocalCall) {
	withClusterLatencies(s, r, func(r *session.LocalCall, all *histories) {
		count := 0
		for e := range all {
			count += min(1, len(all[e].Spikes))
		}
		r.Out.Array(count)
		for e, h := range all {
			if len(h.Spikes) == 0 {
				continue
			}
			last := h.Spikes[len(h.Spikes)-1]
			r.Out.Array(4)
			r.Out.BulkString(session.EventNames[e])
			r.Out.Int(last.Second)
			r.Out.Int(last.Millis)
			r.Out.Int(h.Worst)
		}
	})
}

func latencyHistory(s *session.Session, r *session.LocalCall) {
	withClusterLatencies(s, r, func(r *session.LocalCall, all *histories) {
		spikes := all.byName(r.Args[2]).Spikes
		r.Out.Array(len(spikes))
		for _, s := range spikes {
			r.Out.Array(2)
			r.Out.Int(s.Second)
			r.Out.Int(s.Millis)
		}
	})
}

// The size of LATENCY GRAPH, in characters.
const graphWidth, graphHeight = 80, 4

func latencyGraph(s *session.Session, r *session.LocalCall) {
	withClusterLatencies(s, r, func(r *session.LocalCall, all *histories) {
		h := all.byName(r.Args[2])
		if len(h.Spikes) == 0 {
			r.Out.Error(reply.Error("ERR No samples available for event '" + oneLine(r.Args[2]) + "'"))
			return
		}
		h.Spikes = h.Spikes[max(0, len(h.Spikes)-graphWidth):]
		r.Out.Verbatim("txt", drawSpikes(string(r.Args[2]), &h, time.Now().Unix()))
	})
}

// drawSpikes draws a column for each spike, the lowest as one # and the highest as graphHeight of them.
func drawSpikes(event string, h *session.LatencyHistory, now int64) []byte {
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
	if s.Server.Limits.Load().Slow.SpikeMillis == 0 {
		r.Out.Verbatim("txt", []byte("Latencies are not monitored. CONFIG SET latency-monitor-threshold <milliseconds> begins it.\n"))
		return
	}
	withClusterLatencies(s, r, func(r *session.LocalCall, all *histories) {
		var text []byte
		for e, h := range all {
			if len(h.Spikes) == 0 {
				continue
			}
			sum := int64(0)
			for _, s := range h.Spikes {
				sum += s.Millis
			}
			text = fmt.Appendf(text, "%s: %d latency spikes (average %dms), the worst ever %dms. %s\n",
				session.EventNames[e], len(h.Spikes), sum/int64(len(h.Spikes)), h.Worst, latencyAdvice[e])
		}
		if text == nil {
			text = []byte("Nothing was slower than latency-monitor-threshold.\n")
		}
		r.Out.Verbatim("txt", text)
	})
}

// latencyAdvice says what to do about slow events.
var latencyAdvice = [...]string{
	session.CommandEvent:       "SLOWLOG GET shows which commands took long; with locks, waits and the way to other nodes.",
	session.EvictionCycleEvent: "maxmemory-eviction-tenacity says how long keys are evicted before a command.",
	session.EvictionDelEvent:   "Large values take long to free.",
}

// latencyReset replies how many events had latencies.
func latencyReset(s *session.Session, r *session.LocalCall) {
	r.QueryPeers(s, func(r *session.LocalCall, a session.PeerReplies) {
		n := resetLatency(s.Server, r.Args)
		a.Each(func(_ topology.MemberNumber, v reply.Value) { n = max(n, v.Int) })
		if unresponsive := s.Server.Unresponsive(a); unresponsive != "" {
			r.Out.Error(errUnresponsive(unresponsive, "its latencies are still there"))
			return
		}
		r.Out.Int(n)
	})
}

func latencyResetForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	w.Int(resetLatency(srv, args))
}

func resetLatency(srv *session.Server, args [][]byte) (n int64) {
	for e, name := range session.EventNames {
		named := slices.ContainsFunc(args[2:], func(w []byte) bool { return string(w) == name })
		if (len(args) == 2 || named) && srv.Metrics.Latency.Reset(session.LatencyEvent(e)) {
			n++
		}
	}
	return n
}
