package info

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

func hotkeysGet(s *session.Session, r *session.LocalCall) {
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) {
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its hot keys are unavailable"))
			return
		}
		report, ok := s.Server.Metrics.HotTracker.Report()
		if !ok {
			r.Out.Null()
			return
		}
		replies.Each(func(_ topology.MemberNumber, v reply.Value) {
			var other stats.HotReport
			if json.Unmarshal(v.Bulk, &other) == nil {
				report.Add(&other)
			}
		})
		writeHotReport(r.Out, s, &report)
	})
}

func hotkeysGetForPeer(srv *session.Server, _ [][]byte, w *reply.Writer) {
	report, _ := srv.Metrics.HotTracker.Report()
	text, _ := json.Marshal(report) // cannot fail for bytes, integers and a current time
	w.Bulk(text)
}

// hotField is a field of the reply to HOTKEYS GET.
type hotField struct {
	name  string
	shown bool
	value any // an int64, a slotRanges or a []stats.RankedKey
}

// hotFields lists the fields in Redis's order. The totals of all commands are extrapolated from the samples.
func hotFields(s *session.Session, r *stats.HotReport) []hotField {
	ratio, selected := r.SampleRatio, r.Slots != nil
	for i := range r.ByTime {
		r.ByTime[i].Amount /= int64(time.Microsecond)
	}
	return []hotField{
		{"tracking-active", true, boolToInt(r.Active)},
		{"sample-ratio", true, ratio},
		{"selected-slots", true, trackedSlots(s, r)},
		{"sampled-commands-selected-slots-us", selected && ratio > 1, r.Selected.Time.Microseconds()},
		{"all-commands-selected-slots-us", selected, ratio * r.Selected.Time.Microseconds()},
		{"all-commands-all-slots-us", true, ratio * r.All.Time.Microseconds()},
		{"net-bytes-sampled-commands-selected-slots", selected && ratio > 1, r.Selected.Bytes},
		{"net-bytes-all-commands-selected-slots", selected, ratio * r.Selected.Bytes},
		{"net-bytes-all-commands-all-slots", true, ratio * r.All.Bytes},
		{"collection-start-time-unix-ms", true, s.Server.Clock.WallAt(r.Began).UnixMilli()},
		{"collection-duration-ms", true, r.Elapsed.Milliseconds()},
		{"total-cpu-time-user-ms", r.CPU, r.User.Milliseconds()},
		{"total-cpu-time-sys-ms", r.CPU, r.System.Milliseconds()},
		{"total-net-bytes", r.Net, r.Selected.Bytes},
		{"by-cpu-time-us", r.CPU, r.ByTime[:min(len(r.ByTime), r.Count)]},
		{"by-net-bytes", r.Net, r.ByBytes[:min(len(r.ByBytes), r.Count)]},
	}
}

func writeHotReport(w *reply.Writer, s *session.Session, r *stats.HotReport) {
	fields := slices.DeleteFunc(hotFields(s, r), func(f hotField) bool { return !f.shown })
	w.Array(1)
	w.Map(len(fields))
	for _, f := range fields {
		w.BulkString(f.name)
		switch v := f.value.(type) {
		case int64:
			w.Int(v)
		case slotRanges:
			v.write(w)
		case []stats.RankedKey:
			w.Array(2 * len(v))
			for _, k := range v {
				w.Bulk(k.Name)
				w.Int(k.Amount)
			}
		}
	}
}

// slotRanges holds the first and last slot of ascending ranges.
type slotRanges [][2]uint16

// trackedSlots returns the slots that SLOTS has selected, or else those that the client's port presents as its own.
func trackedSlots(s *session.Session, r *stats.HotReport) (ranges slotRanges) {
	for _, selected := range r.Slots {
		ranges = ranges.with(selected)
	}
	topo := s.Server.Topology.Load()
	for i := uint16(0); r.Slots == nil && i < slot.Count; i++ {
		if !s.Port.ClusterMode || servesSlot(topo, i) {
			ranges = ranges.with(i)
		}
	}
	return ranges
}

// with adds a slot that is higher than all others.
func (ranges slotRanges) with(s uint16) slotRanges {
	if last := len(ranges) - 1; last >= 0 && ranges[last][1] == s-1 {
		ranges[last][1] = s
		return ranges
	}
	return append(ranges, [2]uint16{s, s})
}

// write writes each range as an array, which has only one element if the range has one slot.
func (ranges slotRanges) write(w *reply.Writer) {
	w.Array(len(ranges))
	for _, r := range ranges {
		bounds := slices.Compact(r[:])
		w.Array(len(bounds))
		for _, s := range bounds {
			w.Int(int64(s))
		}
	}
}
