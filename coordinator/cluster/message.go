package cluster

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/placement"
)

// Kinds of control messages.
const (
	kindRaft         transport.Kind = 1 + iota // Raft traffic for the catalog
	kindHeartbeat                              // member to leader
	kindHeartbeatAck                           // leader to member
	// Request to any member: forward a join entry to the leader; always sent as kindJoin.
	kindPropose
	kindRebalance     // request to the leader: rebalance now
	kindLeaderPropose // request to the leader: propose an entry
	kindReport        // request to the leader: return the members' heartbeat reports
	kindBootstrapVote // request: vote for the sender to bootstrap the cluster
	kindIncarnation   // request: return the recipient's incarnation
	kindLogPosition   // request: return the recipient's logPosition
	kindRecover       // request: recover the cluster
	kindMembership    // request: check whether the sender is a member
	kindRecoveryPoint // request from the leader: a recovery.Request
	kindSuspect       // replica to leader: the incarnation ID of a primary that it has lost
	kindTakeOver      // request from the leader: agree to lead, if the member with the given ID is reachable
	kindSeal          // request from the leader: a troupev1.Seal, whose response is a troupev1.Report
	kindResume        // request to the leader: let the node with the given name join without its replicas
)

// kindCheckMembership is sent by a node that has learned that its cluster was recovered under a new ID.
const kindCheckMembership = transport.AllowCrossCluster | kindMembership

// kindCheckLog may be sent by a node that has lost its catalog, and with it the cluster's current ID.
const kindCheckLog = transport.AllowCrossCluster | kindLogPosition

// kindForwardRecover carries the sender's cluster ID as its payload, because the recipient responds under a new one.
const kindForwardRecover = transport.AllowCrossCluster | kindRecover

// Requests that a node may send before it is a member.
const (
	kindJoin      = transport.AllowBeforeJoin | kindPropose
	kindElect     = transport.AllowBeforeJoin | kindBootstrapVote
	kindCheckName = transport.AllowBeforeJoin | kindIncarnation
)

var errMalformed = errors.New("malformed message")

// raftMessage prefixes a Raft message with the Raft IDs of its sender and recipient.
func raftMessage(from, to uint64, msg []byte) []byte {
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, 16+len(msg)), from)
	b = binary.LittleEndian.AppendUint64(b, to)
	return append(b, msg...)
}

func parseRaft(b []byte) (from, to uint64, msg []byte, err error) {
	if len(b) < 16 {
		return 0, 0, nil, errMalformed
	}
	return binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:]), b[16:], nil
}

// decoder reads varints and short strings. After an error it returns zero values, and finish reports the error.
type decoder struct {
	b   []byte
	bad bool
}

func (d *decoder) uint() uint64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 || d.bad {
		d.bad, d.b = true, nil
		return 0
	}
	d.b = d.b[n:]
	return v
}

// count reads a non-negative number that fits in an int64.
func (d *decoder) count() int64 {
	v := d.uint()
	if v > 1<<62 {
		d.bad = true
		return 0
	}
	return int64(v)
}

// intBelow reads a number that must be less than limit.
func (d *decoder) intBelow(limit int) int {
	v := d.uint()
	if v >= uint64(limit) {
		d.bad = true
		return 0
	}
	return int(v)
}

func (d *decoder) member() topology.MemberNumber {
	return topology.MemberNumber(d.intBelow(topology.MaxMembers + 1))
}

func (d *decoder) text(limit int) string {
	n := d.intBelow(limit + 1)
	if d.bad || n > len(d.b) {
		d.bad = true
		return ""
	}
	s := string(d.b[:n])
	d.b = d.b[n:]
	return s
}

// finish returns errMalformed if decoding failed. Trailing bytes are ignored, so that later versions can add fields.
func (d *decoder) finish() error {
	if d.bad {
		return errMalformed
	}
	return nil
}

// heartbeat is a node's lease request and status report.
type heartbeat struct {
	seq               uint64
	maxMemory         int64
	loads             []catalog.ShardLoad
	moves             []Move
	maxClusterVersion uint32 // the sender's catalog.ClusterVersion
	stall             Stall
	durableOffset     uint64
}

func (h *heartbeat) encode() []byte {
	b := appendBool(appendStallText(binary.AppendUvarint(nil, h.seq), h.stall.Description), h.stall.TimedOut)
	b = binary.AppendUvarint(b, uint64(h.maxMemory))
	b = binary.AppendUvarint(b, uint64(len(h.loads)))
	for _, l := range h.loads {
		for _, v := range []int64{
			int64(l.Shard), l.Keys, l.Load, l.OpsPerSec, int64(l.DataMedian), int64(l.OpsMedian),
		} {
			b = binary.AppendUvarint(b, uint64(max(0, v)))
		}
		b = appendBool(binary.AppendUvarint(b, l.Epoch), l.Hot)
	}
	b = binary.AppendUvarint(appendMoves(b, h.moves), uint64(h.maxClusterVersion))
	return binary.AppendUvarint(b, h.durableOffset)
}

func parseHeartbeat(b []byte) (h heartbeat, err error) {
	d := decoder{b: b}
	h.seq = d.uint()
	h.stall = Stall{Description: d.text(maxStallText), TimedOut: d.intBelow(2) == 1}
	h.maxMemory = int64(min(d.uint(), math.MaxInt64))
	for range d.intBelow(catalog.MaxShards + 1) {
		h.loads = append(h.loads, catalog.ShardLoad{
			Shard: d.intBelow(catalog.MaxShards), Keys: d.count(), Load: d.count(), OpsPerSec: d.count(),
			DataMedian: d.intBelow(topology.SlotCount), OpsMedian: d.intBelow(topology.SlotCount),
			Epoch: d.uint(), Hot: d.intBelow(2) == 1,
		})
	}
	h.moves = d.moves()
	h.maxClusterVersion = uint32(d.intBelow(1 << 16))
	h.durableOffset = d.uint()
	return h, d.finish()
}

func appendBool(b []byte, v bool) []byte {
	if v {
		return append(b, 1)
	}
	return append(b, 0)
}

func appendStallText(b []byte, text string) []byte {
	text = text[:min(len(text), maxStallText)]
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// maxPhaseLen limits the length of a move's phase name.
const maxPhaseLen = 32

func appendMoves(b []byte, moves []Move) []byte {
	b = binary.AppendUvarint(b, uint64(len(moves)))
	for _, m := range moves {
		phase := m.Phase[:min(len(m.Phase), maxPhaseLen)]
		b = binary.AppendUvarint(b, uint64(m.Shard))
		b = binary.AppendUvarint(b, m.ID)
		b = binary.AppendUvarint(b, uint64(len(phase)))
		b = append(b, phase...)
		for _, v := range []int64{m.Age, m.Keys, m.Bytes, m.KeysLeft} {
			b = binary.AppendUvarint(b, uint64(max(0, v)))
		}
	}
	return b
}

func (d *decoder) moves() (moves []Move) {
	for range d.intBelow(catalog.MaxShards + 1) {
		moves = append(moves, Move{
			Shard: d.intBelow(catalog.MaxShards), ID: d.uint(), Phase: d.text(maxPhaseLen),
			Age: d.count(), Keys: d.count(), Bytes: d.count(), KeysLeft: d.count(),
		})
	}
	return moves
}

// heartbeatAck is the leader's response to a heartbeat.
type heartbeatAck struct {
	seq      uint64
	response catalog.HeartbeatResponse
	epoch    uint64 // the catalog epoch at the time of the response
}

func (a *heartbeatAck) encode() []byte {
	b := binary.AppendUvarint(nil, a.seq)
	b = binary.AppendUvarint(b, uint64(a.response))
	return binary.AppendUvarint(b, a.epoch)
}

func parseHeartbeatAck(b []byte) (heartbeatAck, error) {
	d := decoder{b: b}
	a := heartbeatAck{d.uint(), catalog.HeartbeatResponse(d.intBelow(int(catalog.UnknownIncarnation) + 1)), d.uint()}
	return a, d.finish()
}

func encodeResult(r catalog.Result) []byte {
	b := binary.AppendUvarint(nil, r.Epoch)
	b = binary.AppendUvarint(b, uint64(r.Refused))
	b = binary.AppendUvarint(b, uint64(r.Number))
	b = binary.AppendUvarint(binary.AppendUvarint(b, r.Move), uint64(len(r.Limits)))
	for _, limit := range r.Limits {
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(limit.IncarnationID)), limit.Position)
	}
	if b = appendBool(b, r.Wait != nil); r.Wait != nil {
		b = appendJoinWait(b, r.Wait)
	}
	return b
}

func appendName(b []byte, name string) []byte {
	name = name[:min(len(name), catalog.MaxText)]
	return append(binary.AppendUvarint(b, uint64(len(name))), name...)
}

func appendJoinWait(b []byte, w *catalog.JoinWait) []byte {
	b = appendName(b, w.Node)
	for _, v := range []int64{int64(w.Shards), int64(w.Reason), w.Elapsed, w.Limit, int64(len(w.For))} {
		b = binary.AppendUvarint(b, uint64(v))
	}
	for _, name := range w.For {
		b = appendName(b, name)
	}
	return b
}

func (d *decoder) joinWait() *catalog.JoinWait {
	w := &catalog.JoinWait{
		Node: d.text(catalog.MaxText), Shards: d.intBelow(catalog.MaxShards + 1),
		Reason: catalog.WaitReason(d.intBelow(int(catalog.NumWaitReasons))), Elapsed: d.count(), Limit: d.count(),
	}
	for range d.intBelow(catalog.MaxMembers + 1) {
		w.For = append(w.For, d.text(catalog.MaxText))
	}
	return w
}

func parseResult(b []byte) (catalog.Result, error) {
	d := decoder{b: b}
	r := catalog.Result{
		Epoch: d.uint(), Refused: catalog.Refusal(d.intBelow(1 << 8)), Number: d.member(),
		Move: d.uint(),
	}
	for range d.intBelow(catalog.MaxMembers + 2) { // the member's own log, and its replicas
		log := topology.IncarnationID(d.intBelow(topology.MaxIncarnationID + 1))
		r.Limits = append(r.Limits, catalog.LogPosition{IncarnationID: log, Position: d.uint()})
	}
	if d.intBelow(2) == 1 {
		r.Wait = d.joinWait()
	}
	return r, d.finish()
}

// encode serializes a report. Key counts are offset by one, so that Unknown (-1) is encoded as 0.
func (r *Report) encode() []byte {
	b := binary.AppendUvarint(nil, uint64(len(r.Heartbeats)))
	for _, h := range r.Heartbeats {
		b = binary.AppendUvarint(b, uint64(h.Member))
		b = binary.AppendUvarint(b, uint64(max(0, h.Age)))
		b = appendStallText(b, h.Stall)
	}
	b = binary.AppendUvarint(b, uint64(len(r.Keys)))
	for _, k := range r.Keys {
		b = binary.AppendUvarint(b, uint64(max(Unknown, k)+1))
	}
	b = binary.AppendUvarint(appendMoves(b, r.Moves), uint64(len(r.Plan)))
	for _, m := range r.Plan {
		for _, v := range []uint64{uint64(m.Shard), uint64(m.From), uint64(m.To), uint64(m.Reason), uint64(m.SplitAt)} {
			b = binary.AppendUvarint(b, v)
		}
	}
	b = binary.AppendUvarint(b, uint64(len(r.Waits)))
	for i := range r.Waits {
		b = appendJoinWait(b, &r.Waits[i])
	}
	return b
}

func parseReport(b []byte) (r Report, err error) {
	d := decoder{b: b}
	for range d.intBelow(topology.MaxMembers + 1) {
		r.Heartbeats = append(r.Heartbeats, HeartbeatAge{d.member(), d.count(), d.text(maxStallText)})
	}
	for range d.intBelow(catalog.MaxShards + 1) {
		r.Keys = append(r.Keys, d.count()-1)
	}
	r.Moves = d.moves()
	for range d.intBelow(2*catalog.MaxShards + 1) { // A shard can have both a move and a split planned.
		r.Plan = append(r.Plan,
			placement.Move{Shard: d.intBelow(catalog.MaxShards), From: d.member(), To: d.member(),
				Reason: placement.Reason(d.intBelow(1 << 8)), SplitAt: d.intBelow(topology.SlotCount)})
	}
	for range d.intBelow(catalog.MaxMembers + 1) {
		r.Waits = append(r.Waits, *d.joinWait())
	}
	return r, d.finish()
}
