package cluster

import (
	"errors"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
	"github.com/troupedb/troupe/coordinator/cluster/slownode"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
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
	kindRecoveryPoint // request from the leader: a troupev1.RecoveryPointRequest
	kindSuspect       // replica to leader: a troupev1.Suspicion
	kindTakeOver      // request from the leader: agree to lead, if the member with the given ID is reachable
	kindSeal          // request from the leader: a troupev1.Seal, whose response is a troupev1.Report
	kindResume        // request to the leader: let the node with the given name join without its replicas
	kindBackup        // request: a troupev1.BackupRequest
	kindProbeDisk     // request: test the recipient's disk
	kindPing          // request: respond at once
	kindUnreachable   // member to leader: a troupev1.Suspicion about a node whose peer port it cannot reach
	kindPortCheck     // request from the leader: a troupev1.PortCheck
	kindUnreadable    // member to leader: the sender has restarted, but cannot load its data
	kindLoading       // member to leader: a troupev1.LoadProgress
	kindDurableOffset // request from the leader: return the journal's durable offset as a troupev1.CatalogPosition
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

const (
	// maxPhaseLen limits the length of a move's phase name.
	maxPhaseLen = 32
	// maxCount limits counts and durations, so that adding two of them cannot overflow.
	maxCount = 1<<62 - 1
)

// validator checks the ranges of a decoded message's fields, because many of them are used as indexes.
type validator struct{ err error }

func (v *validator) require(ok bool) {
	if !ok && v.err == nil {
		v.err = errMalformed
	}
}

// below returns n, which must be less than limit.
func (v *validator) below(n uint32, limit int) int {
	v.require(int64(n) < int64(limit))
	return int(n)
}

func (v *validator) member(n uint32) topology.MemberNumber {
	return topology.MemberNumber(v.below(n, topology.MaxMembers+1))
}

func (v *validator) incarnationID(n uint32) topology.IncarnationID {
	return topology.IncarnationID(v.below(n, topology.MaxIncarnationID+1))
}

// count returns n, which must not exceed maxCount. A negative estimate or age becomes 0.
func (v *validator) count(n int64) int64 {
	v.require(n <= maxCount)
	return max(0, n)
}

func (v *validator) text(b []byte, limit int) string {
	v.require(len(b) <= limit)
	return string(b)
}

func truncate(text string, limit int) []byte { return []byte(text[:min(len(text), limit)]) }

// heartbeat is a node's lease request and status report.
type heartbeat struct {
	seq               uint64
	resources         catalog.Resources
	loads             []catalog.ShardLoad
	moves             []Move
	maxClusterVersion uint32 // the sender's clusterversion.Newest
	stall             Stall
	durableOffset     uint64
	unusableReplicas  []topology.MemberNumber
	observations      []slownode.Observation
}

func (h *heartbeat) encode() []byte {
	m := &troupev1.Heartbeat{
		Sequence: h.seq, Moves: encodeMoves(h.moves), MaxClusterVersion: h.maxClusterVersion,
		Stall: truncate(h.stall.Description, maxStallText), StallTimedOut: h.stall.TimedOut,
		DurableOffset: h.durableOffset, MaxMemory: h.resources.MaxMemory, Memory: h.resources.Memory,
		Evicts: h.resources.Evicts, DiskFull: h.resources.DiskFull, EvictsAllKeys: h.resources.EvictsAllKeys,
		Traffic: encodeTraffic(h.resources.Traffic), Vitals: encodeVitals(h.resources.Vitals),
		MinReplicas: uint32(h.resources.MinReplicas), TakesSnapshot: h.resources.TakesSnapshot,
	}
	for _, o := range h.observations {
		m.Observations = append(m.Observations,
			&troupev1.Observation{Member: uint32(o.Member), Millis: uint32(o.Millis)})
	}
	for _, n := range h.unusableReplicas {
		m.UnusableReplicas = append(m.UnusableReplicas, uint32(n))
	}
	for _, l := range h.loads {
		m.Loads = append(m.Loads, &troupev1.ShardLoad{
			Shard: uint32(l.Shard), Keys: l.Keys, Load: l.Load, OpsPerSec: l.OpsPerSec, Epoch: l.Epoch, Hot: l.Hot,
			DataMedian: uint32(max(0, l.DataMedian)), OpsMedian: uint32(max(0, l.OpsMedian)),
		})
	}
	return troupev1.Encode(m)
}

func parseHeartbeat(b []byte) (heartbeat, error) {
	var m troupev1.Heartbeat
	v := validator{troupev1.Decode(b, &m)}
	h := heartbeat{
		seq: m.Sequence, moves: v.moves(m.Moves),
		resources: catalog.Resources{
			MaxMemory: max(0, m.MaxMemory), Memory: max(0, m.Memory), Evicts: m.Evicts, DiskFull: m.DiskFull,
			EvictsAllKeys: m.EvictsAllKeys, Traffic: decodeTraffic(m.Traffic), Vitals: decodeVitals(m.Vitals),
			MinReplicas: int(m.MinReplicas), TakesSnapshot: m.TakesSnapshot,
		},
		maxClusterVersion: uint32(v.below(m.MaxClusterVersion, 1<<16)),
		stall:             Stall{v.text(m.Stall, maxStallText), m.StallTimedOut}, durableOffset: m.DurableOffset,
	}
	v.require(len(m.Observations) <= slownode.Observers)
	for _, o := range m.Observations {
		h.observations = append(h.observations,
			slownode.Observation{Member: v.member(o.Member), Millis: int64(o.Millis)})
	}
	v.require(len(m.UnusableReplicas) <= topology.MaxMembers)
	for _, n := range m.UnusableReplicas {
		h.unusableReplicas = append(h.unusableReplicas, v.member(n))
	}
	v.require(len(m.Loads) <= catalog.MaxShards)
	for _, l := range m.Loads {
		h.loads = append(h.loads, catalog.ShardLoad{
			Shard: v.below(l.Shard, catalog.MaxShards), Keys: v.count(l.Keys), Load: v.count(l.Load),
			OpsPerSec: v.count(l.OpsPerSec), Epoch: l.Epoch, Hot: l.Hot,
			DataMedian: v.below(l.DataMedian, topology.SlotCount), OpsMedian: v.below(l.OpsMedian, topology.SlotCount),
		})
	}
	return h, v.err
}

func encodeTraffic(t placement.Traffic) *troupev1.Traffic {
	return &troupev1.Traffic{
		CommandsPerSec: uint32(t.CommandsPerSec), LinkedPerSec: uint32(t.LinkedPerSec),
		WaitingPercent: uint32(t.WaitingPercent), LongPercent: uint32(t.LongPercent),
		Loops: uint32(t.Loops), BusyPercent: uint32(t.BusyPercent),
	}
}

func decodeTraffic(m *troupev1.Traffic) placement.Traffic {
	return placement.Traffic{
		CommandsPerSec: int64(m.GetCommandsPerSec()), LinkedPerSec: int64(m.GetLinkedPerSec()),
		WaitingPercent: int64(m.GetWaitingPercent()), LongPercent: int64(m.GetLongPercent()),
		Loops: int64(m.GetLoops()), BusyPercent: int64(m.GetBusyPercent()),
	}
}

func encodeVitals(v slownode.Vitals) *troupev1.Vitals {
	return &troupev1.Vitals{
		UsedMillicores: uint32(v.UsedMillicores), Millicores: uint32(v.Millicores),
		ClientBytesPerSec: v.ClientBytesPerSec, DiskMillis: uint32(v.DiskMillis), Checkpointing: v.Checkpointing,
	}
}

func decodeVitals(m *troupev1.Vitals) slownode.Vitals {
	return slownode.Vitals{
		UsedMillicores: int64(m.GetUsedMillicores()), Millicores: int64(m.GetMillicores()),
		ClientBytesPerSec: min(max(0, m.GetClientBytesPerSec()), maxCount), DiskMillis: int64(m.GetDiskMillis()),
		Checkpointing: m.GetCheckpointing(),
	}
}

func encodeSlowMembers(members []catalog.SlowMember) (encoded []*troupev1.SlowMember) {
	for _, m := range members {
		encoded = append(encoded, &troupev1.SlowMember{
			Member: uint32(m.Member), Disk: m.Disk, Millis: m.Millis, UsualMillis: m.UsualMillis,
			Obstacle: uint32(m.Obstacle),
		})
	}
	return encoded
}

func (v *validator) slowMembers(encoded []*troupev1.SlowMember) (members []catalog.SlowMember) {
	v.require(len(encoded) <= topology.MaxMembers)
	for _, m := range encoded {
		members = append(members, catalog.SlowMember{
			Finding: slownode.Finding{
				Member: v.member(m.Member), Disk: m.Disk,
				Millis: v.count(m.Millis), UsualMillis: v.count(m.UsualMillis),
			},
			Obstacle: catalog.Obstacle(v.below(m.Obstacle, int(catalog.NumObstacles))),
		})
	}
	return members
}

func encodeMoves(moves []Move) (encoded []*troupev1.MoveProgress) {
	for _, m := range moves {
		encoded = append(encoded, &troupev1.MoveProgress{
			Shard: uint32(m.Shard), Id: m.ID, Phase: truncate(m.Phase, maxPhaseLen),
			Age: m.Age, Keys: m.Keys, Bytes: m.Bytes, KeysLeft: m.KeysLeft,
		})
	}
	return encoded
}

func (v *validator) moves(encoded []*troupev1.MoveProgress) (moves []Move) {
	v.require(len(encoded) <= catalog.MaxShards)
	for _, m := range encoded {
		moves = append(moves, Move{
			Shard: v.below(m.Shard, catalog.MaxShards), ID: m.Id, Phase: v.text(m.Phase, maxPhaseLen),
			Age: v.count(m.Age), Keys: v.count(m.Keys), Bytes: v.count(m.Bytes), KeysLeft: v.count(m.KeysLeft),
		})
	}
	return moves
}

// heartbeatAck is the leader's response to a heartbeat.
type heartbeatAck struct {
	seq      uint64
	response catalog.HeartbeatResponse
	epoch    uint64 // the catalog epoch at the time of the response
	budget   placement.Budget
}

func (a *heartbeatAck) encode() []byte {
	m := &troupev1.HeartbeatAck{
		Sequence: a.seq, Response: uint32(a.response), Epoch: a.epoch,
		Reservations: map[uint32]int64{}, MaxServed: a.budget.MaxServed, MayEvict: a.budget.MayEvict,
		MaxGrowth: a.budget.MaxGrowth, LimitsGrowth: a.budget.LimitsGrowth,
	}
	for first, bytes := range a.budget.Reservations {
		m.Reservations[uint32(first)] = bytes
	}
	return troupev1.Encode(m)
}

func parseHeartbeatAck(b []byte) (heartbeatAck, error) {
	var m troupev1.HeartbeatAck
	v := validator{troupev1.Decode(b, &m)}
	response := catalog.HeartbeatResponse(v.below(m.Response, int(catalog.UnknownIncarnation)+1))
	v.require(response != catalog.NoResponse && m.Epoch != 0) // An incomplete message must not grant a lease.
	budget := placement.Budget{
		MaxServed: v.count(m.MaxServed), MayEvict: m.MayEvict,
		MaxGrowth: min(max(m.MaxGrowth, -maxCount), maxCount), LimitsGrowth: m.LimitsGrowth,
	}
	v.require(len(m.Reservations) <= catalog.MaxShards)
	for first, bytes := range m.Reservations {
		budget.Reserve(v.below(first, topology.SlotCount), v.count(bytes))
	}
	return heartbeatAck{m.Sequence, response, m.Epoch, budget}, v.err
}

func encodeResult(r catalog.Result) []byte {
	m := &troupev1.ProposalResult{Epoch: r.Epoch, Refusal: uint32(r.Refused), Member: uint32(r.Number), Move: r.Move}
	m.Limits = catalog.EncodePositions(r.Limits)
	if r.Wait != nil {
		m.Wait = encodeJoinWait(r.Wait)
	}
	if s := r.Shortage; s != nil {
		m.Shortage = &troupev1.Shortage{
			Node: truncate(s.Node, catalog.MaxText), Needed: s.Needed, Limit: s.Limit, DiskFull: s.DiskFull,
		}
	}
	return troupev1.Encode(m)
}

// parseResult returns catalog.ErrNoLeader if the entry has not reached a leader.
func parseResult(b []byte) (catalog.Result, error) {
	var m troupev1.ProposalResult
	v := validator{troupev1.Decode(b, &m)}
	if m.NoLeader {
		return catalog.Result{}, catalog.ErrNoLeader
	}
	r := catalog.Result{
		Epoch: m.Epoch, Refused: catalog.Refusal(v.below(m.Refusal, 1<<8)), Number: v.member(m.Member), Move: m.Move,
	}
	v.require(r.Epoch != 0 || r.Refused != catalog.Accepted) // An empty message must not mean success.
	v.require(len(m.Limits) <= catalog.MaxMembers+1)         // the member's own log, and its replicas
	for _, l := range m.Limits {
		limit := catalog.LogPosition{IncarnationID: v.incarnationID(l.IncarnationId), Position: l.Position}
		r.Limits = append(r.Limits, limit)
	}
	if m.Wait != nil {
		r.Wait = new(v.joinWait(m.Wait))
	}
	if s := m.Shortage; s != nil {
		r.Shortage = &catalog.Shortage{
			Node: v.text(s.Node, catalog.MaxText), Needed: v.count(s.Needed), Limit: v.count(s.Limit),
			DiskFull: s.DiskFull,
		}
	}
	return r, v.err
}

func encodeJoinWait(w *catalog.JoinWait) *troupev1.JoinWait {
	m := &troupev1.JoinWait{
		Node: truncate(w.Node, catalog.MaxText), Shards: uint32(w.Shards), Reason: uint32(w.Reason),
		Elapsed: w.Elapsed, Limit: w.Limit, Loaded: encodeLoadProgress(w.Loaded),
	}
	for _, name := range w.For {
		m.Awaited = append(m.Awaited, truncate(name, catalog.MaxText))
	}
	return m
}

func (v *validator) joinWait(m *troupev1.JoinWait) catalog.JoinWait {
	w := catalog.JoinWait{
		Node: v.text(m.Node, catalog.MaxText), Shards: v.below(m.Shards, catalog.MaxShards+1),
		Reason:  catalog.WaitReason(v.below(m.Reason, int(catalog.NumWaitReasons))),
		Elapsed: v.count(m.Elapsed), Limit: v.count(m.Limit), Loaded: v.loadProgress(m.Loaded),
	}
	v.require(len(m.Awaited) <= catalog.MaxMembers)
	for _, name := range m.Awaited {
		w.For = append(w.For, v.text(name, catalog.MaxText))
	}
	return w
}

func (r *Report) encode() []byte {
	m := &troupev1.LeaderReport{Keys: r.Keys, Moves: encodeMoves(r.Moves), Slow: encodeSlowMembers(r.Slow)}
	for _, h := range r.Heartbeats {
		m.Heartbeats = append(m.Heartbeats,
			&troupev1.HeartbeatAge{Member: uint32(h.Member), Age: h.Age, Stall: truncate(h.Stall, maxStallText)})
	}
	for _, p := range r.Plan {
		var replicas []uint32
		for _, n := range p.Replicas.Members() {
			replicas = append(replicas, uint32(n))
		}
		m.Plan = append(m.Plan, &troupev1.PlannedMove{
			Replicas: replicas,
			Shard:    uint32(p.Shard), From: uint32(p.From), To: uint32(p.To), Reason: uint32(p.Reason),
			SplitAt: uint32(p.SplitAt),
		})
	}
	for i := range r.Waits {
		m.Waits = append(m.Waits, encodeJoinWait(&r.Waits[i]))
	}
	for _, u := range r.Usage.Members {
		m.Usage = append(m.Usage,
			&troupev1.MemberUsage{Member: uint32(u.Member), Bytes: u.Bytes, Incoming: u.Incoming, Capacity: u.Capacity})
	}
	m.Headroom, m.FirstFull = r.Usage.Headroom, uint32(r.Usage.FirstFull)
	d := &r.Density
	m.Density = &troupev1.Density{
		Cause: uint32(d.Cause), Data: d.Data, Capacity: d.Capacity, CanSpread: d.CanSpread, BusyPercent: d.BusyPercent,
		LinkedPerSec: d.LinkedPerSec, WaitingPercent: d.WaitingPercent,
	}
	return troupev1.Encode(m)
}

func (v *validator) density(m *troupev1.Density) placement.Density {
	return placement.Density{
		Cause: placement.Cause(v.below(m.GetCause(), 1<<8)), Data: v.count(m.GetData()),
		Capacity: max(0, m.GetCapacity()), CanSpread: m.GetCanSpread(), BusyPercent: v.count(m.GetBusyPercent()),
		LinkedPerSec: v.count(m.GetLinkedPerSec()), WaitingPercent: v.count(m.GetWaitingPercent()),
	}
}

func parseReport(b []byte) (Report, error) {
	var m troupev1.LeaderReport
	v := validator{troupev1.Decode(b, &m)}
	r := Report{Keys: m.Keys, Moves: v.moves(m.Moves), Density: v.density(m.Density), Slow: v.slowMembers(m.Slow)}
	v.require(len(m.Heartbeats) <= topology.MaxMembers && len(m.Waits) <= catalog.MaxMembers)
	// A shard can have both a move and a split planned.
	v.require(len(m.Keys) <= catalog.MaxShards && len(m.Plan) <= 2*catalog.MaxShards)
	for _, keys := range m.Keys {
		v.require(keys >= Unknown && keys <= maxCount)
	}
	for _, h := range m.Heartbeats {
		age := HeartbeatAge{v.member(h.Member), v.count(h.Age), v.text(h.Stall, maxStallText)}
		r.Heartbeats = append(r.Heartbeats, age)
	}
	for _, p := range m.Plan {
		var replicas topology.MemberSet
		v.require(len(p.Replicas) < topology.MaxReplicationFactor)
		for _, n := range p.Replicas {
			replicas = replicas.With(v.member(n))
		}
		r.Plan = append(r.Plan, placement.Move{
			Replicas: replicas,
			Shard:    v.below(p.Shard, catalog.MaxShards), From: v.member(p.From), To: v.member(p.To),
			Reason: placement.Reason(v.below(p.Reason, 1<<8)), SplitAt: v.below(p.SplitAt, topology.SlotCount),
		})
	}
	for _, w := range m.Waits {
		r.Waits = append(r.Waits, v.joinWait(w))
	}
	v.require(len(m.Usage) <= topology.MaxMembers && m.Headroom >= 0)
	for _, u := range m.Usage {
		v.require(u.Bytes >= 0 && u.Incoming >= 0 && u.Capacity >= 0)
		r.Usage.Members = append(r.Usage.Members,
			catalog.MemberUsage{Member: v.member(u.Member), Bytes: u.Bytes, Incoming: u.Incoming, Capacity: u.Capacity})
	}
	if m.FirstFull != 0 {
		r.Usage.Headroom, r.Usage.FirstFull = m.Headroom, v.member(m.FirstFull)
	}
	return r, v.err
}
