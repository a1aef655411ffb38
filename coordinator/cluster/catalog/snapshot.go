package catalog

import (
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// Snapshot encodes the whole state. Equal states produce identical bytes.
func (s *State) Snapshot() []byte {
	e := &troupev1.CatalogSnapshot{
		Applied: s.applied, Epoch: s.epoch, Term: s.term, ClusterId: []byte(s.clusterID),
		Cluster:       []byte(s.clusterName),
		SettingsEpoch: s.settingsEpoch, ScriptsEpoch: s.scriptsEpoch, FlushEpoch: s.flushEpoch, Paused: s.paused,
		Functions: s.functions, PeakDataNodes: s.peakDataNodes, ReplicatedEpoch: s.replicatedEpoch,
		Origin: []byte(s.origin), Recoveries: s.recoveries, ClusterVersion: s.clusterVersion,
		PlacementMode: uint32(s.mode), Quarantine: s.quarantine.encode(), Upstream: s.upstream,
		Outcomes: s.requests.outcomes, ForgottenOutcomes: s.requests.forgotten, Configured: s.configured.encode(),
	}
	s.incarnationHistory.encode(e)
	s.encodeLosses(e)
	for i := range s.members {
		e.Members = append(e.Members, s.members[i].encode())
	}
	e.Shards, e.FirstSlots = encodeShards(s.shards), s.slots.Firsts()
	e.KeyPatterns = []byte(s.slots.KeyPatterns().Encode())
	for _, v := range s.settings {
		e.Settings = append(e.Settings, &troupev1.CatalogSetting{Name: []byte(v.name), Value: []byte(v.value)})
	}
	for _, v := range s.scripts {
		e.Scripts = append(e.Scripts, []byte(v.body))
	}
	return e.Encode()
}

// encode returns the member's description together with its state in the catalog.
func (m *Member) encode() *troupev1.CatalogMember {
	e := &troupev1.CatalogMember{
		Id: []byte(m.ID), Name: []byte(m.Name), Zone: []byte(m.Zone), Host: []byte(m.Host),
		ClientPort: uint32(m.ClientPort), GossipPort: uint32(m.GossipPort),
		ActorPort: uint32(m.ActorPort), PeerPort: uint32(m.PeerPort), ClusterModePort: uint32(m.ClusterModePort),
		Incarnation: m.Incarnation, RaftId: m.RaftID, Number: uint32(m.Number),
		Leaving: m.Leaving, Down: m.State == topology.Down, Since: m.Since, PastIncarnations: m.pastIncarnations,
		LivenessEpoch: m.livenessEpoch, IncarnationId: uint32(m.IncarnationID), Commands: []byte(m.Commands),
		DiskId: m.DiskID, LogVersion: m.LogVersion, Restarting: m.Restarting, Witness: m.Witness,
		Announced: encodeAnnounced(m.Announced), RollbackTo: m.RollbackTo, ConsolePort: uint32(m.ConsolePort),
		DurableOffset: m.durableOffset, BadDisk: m.BadDisk, StopPhase: uint32(m.Stop), LostTailAt: m.lostTailAt,
		Forced: m.forced, Committed: m.committed,
	}
	if m.resumedFrom != (LogPosition{}) {
		e.ResumedFrom = EncodePositions([]LogPosition{m.resumedFrom})[0]
	}
	for _, replica := range m.InSync {
		e.InSync = append(e.InSync,
			&troupev1.CatalogReplica{Member: uint32(replica.Member), IncarnationId: uint32(replica.IncarnationID)})
	}
	return e
}

// Restore replaces the state with one that Snapshot returned. If data is invalid, it returns an error and changes
// nothing.
func (s *State) Restore(data []byte) error {
	if len(data) > MaxSnapshot {
		return fmt.Errorf("restore catalog: snapshot of %d bytes exceeds the limit of %d", len(data), MaxSnapshot)
	}
	e, err := troupev1.DecodeCatalogSnapshot(data)
	if err != nil {
		return fmt.Errorf("restore catalog: %w", err)
	}
	next := &State{
		applied: e.GetApplied(), epoch: e.GetEpoch(), term: e.GetTerm(),
		clusterID: string(e.GetClusterId()), clusterName: string(e.GetCluster()),
		paused: e.GetPaused(), origin: string(e.GetOrigin()), recoveries: e.GetRecoveries(),
		clusterVersion: e.GetClusterVersion(), peakDataNodes: e.GetPeakDataNodes(),
		replicatedEpoch: e.GetReplicatedEpoch(), mode: placement.Mode(e.GetPlacementMode()),
	}
	next.settingsEpoch, next.scriptsEpoch, next.flushEpoch =
		e.GetSettingsEpoch(), e.GetScriptsEpoch(), e.GetFlushEpoch()
	if !next.incarnationHistory.restore(e) {
		return errors.New("restore catalog: invalid incarnation history")
	}
	if !next.restoreLosses(e) {
		return errors.New("restore catalog: invalid data loss records")
	}
	for _, v := range e.GetMembers() {
		m, ok := newMember(v, v.GetSince())
		if !ok || v.GetNumber() > MaxMembers ||
			v.GetIncarnationId() > topology.MaxIncarnationID || v.GetStopPhase() > uint32(topology.StopConfirmed) {
			return errors.New("restore catalog: invalid member")
		}
		m.Number, m.Leaving, m.Restarting, m.pastIncarnations =
			topology.MemberNumber(v.GetNumber()), v.GetLeaving(), v.GetRestarting(), v.GetPastIncarnations()
		m.setState(v.GetDown(), v.GetSince(), 0)
		m.livenessEpoch, m.IncarnationID, m.LogVersion =
			v.GetLivenessEpoch(), topology.IncarnationID(v.GetIncarnationId()), v.GetLogVersion()
		m.RollbackTo, m.lostTailAt, m.committed = v.GetRollbackTo(), v.GetLostTailAt(), v.GetCommitted()
		from := v.GetResumedFrom()
		m.resumedFrom = LogPosition{topology.IncarnationID(from.GetIncarnationId()), from.GetPosition()}
		m.BadDisk, m.Stop, m.forced = v.GetBadDisk(), topology.StopPhase(v.GetStopPhase()), v.GetForced()
		if m.InSync, ok = decodeReplicas(v.GetInSync()); !ok {
			return errors.New("restore catalog: invalid replica set")
		}
		next.members = append(next.members, m)
	}
	var valid bool
	if next.quarantine, valid = next.decodeQuarantine(e.GetQuarantine()); !valid {
		return errors.New("restore catalog: invalid quarantine")
	}
	if err := next.restoreShards(e); err != nil {
		return err
	}
	for _, v := range e.GetSettings() {
		next.settings = append(next.settings, setting{string(v.GetName()), string(v.GetValue())})
	}
	for _, body := range e.GetScripts() {
		digest := sha1.Sum(body)
		next.scripts = append(next.scripts, script{hex.EncodeToString(digest[:]), string(body)})
	}
	next.functions, next.upstream, next.configured =
		e.GetFunctions(), e.GetUpstream(), decodeConfigured(e.GetConfigured())
	next.requests = requestLog{outcomes: e.GetOutcomes(), forgotten: e.GetForgottenOutcomes()}
	if err := next.check(); err != nil {
		return fmt.Errorf("restore catalog: %w", err)
	}
	*s = *next
	return nil
}

func (s *State) restoreShards(e *troupev1.CatalogSnapshot) (err error) {
	if s.shards, err = decodeShards(e.GetShards()); err != nil || len(s.shards) == 0 {
		return err
	}
	if s.slots, err = decodeSlots(e.GetFirstSlots(), e.GetKeyPatterns()); err != nil {
		return fmt.Errorf("restore catalog: %w", err)
	}
	return nil
}

func decodeReplicas(e []*troupev1.CatalogReplica) (replicas []topology.Replica, ok bool) {
	for _, replica := range e {
		if replica.GetMember() > MaxMembers || replica.GetIncarnationId() > topology.MaxIncarnationID {
			return nil, false
		}
		replicas = append(replicas, topology.Replica{
			Member:        topology.MemberNumber(replica.GetMember()),
			IncarnationID: topology.IncarnationID(replica.GetIncarnationId()),
		})
	}
	return replicas, true
}

func encodeShards(shards []shard) (e []*troupev1.CatalogShard) {
	for _, sh := range shards {
		e = append(e, &troupev1.CatalogShard{
			Primary: uint32(sh.Primary), Epoch: sh.Epoch, MoveTarget: uint32(sh.MoveTarget), Move: sh.MoveID,
			Keys: sh.keys, LostAt: sh.LostAt, LostKeys: sh.LostKeys, Since: sh.SinceEpoch, SourceMove: sh.SourceMoveID,
			PreferredPrimary: uint32(sh.PreferredPrimary),
			MoveReason:       uint32(sh.MoveReason),
			LostBefore:       sh.LostBefore,
			SplitAt:          uint32(sh.SplitAt),
			OriginKind:       uint32(sh.Origin.Kind),
			PromotedFrom:     uint32(sh.Origin.From),
			BaseLog:          uint32(sh.Origin.Base.Log),
			BasePosition:     sh.Origin.Base.Position,
			Cut:              sh.Origin.Cut,
			InSync:           encodeMemberSet(sh.InSync),
			Inherited:        encodeMemberSet(sh.Inherited),
			Stale:            encodeMemberSet(sh.Stale),
			StaleVersions:    sh.encodeStaleVersions(),
			Unlinked:         encodeMemberSet(sh.Unlinked),
			Wanted:           encodeMemberSet(sh.Wanted),
			MoveReplicas:     encodeMemberSet(sh.MoveReplicas),
		})
	}
	return e
}

func decodeShards(e []*troupev1.CatalogShard) (shards []shard, err error) {
	for _, v := range e {
		copies, ok := decodeStaleCopies(v)
		if !ok || !isMemberSet(v.GetInSync()) || !isMemberSet(v.GetInherited()) || !isMemberSet(v.GetStale()) ||
			!isMemberSet(v.GetUnlinked()) || !isMemberSet(v.GetWanted()) || !isMemberSet(v.GetMoveReplicas()) ||
			v.GetPrimary() > MaxMembers || max(v.GetMoveTarget(), v.GetPreferredPrimary()) > MaxMembers ||
			max(v.GetPromotedFrom(), v.GetBaseLog()) > topology.MaxIncarnationID || v.GetOriginKind() > math.MaxUint8 {
			return nil, errors.New("restore catalog: invalid shard")
		}
		shards = append(shards, shard{keys: v.GetKeys(), staleCopies: copies, Assignment: topology.Assignment{
			Primary: topology.MemberNumber(v.GetPrimary()), Epoch: v.GetEpoch(),
			MoveTarget: topology.MemberNumber(v.GetMoveTarget()), MoveID: v.GetMove(),
			LostAt: v.GetLostAt(), LostKeys: v.GetLostKeys(), SinceEpoch: v.GetSince(), SourceMoveID: v.GetSourceMove(),
			LostBefore: v.GetLostBefore(), PreferredPrimary: topology.MemberNumber(v.GetPreferredPrimary()),
			MoveReason: uint8(v.GetMoveReason()), SplitAt: int(v.GetSplitAt()),
			InSync: decodeMemberSet(v.GetInSync()), Inherited: decodeMemberSet(v.GetInherited()),
			Stale: decodeMemberSet(v.GetStale()), Unlinked: decodeMemberSet(v.GetUnlinked()),
			Wanted: decodeMemberSet(v.GetWanted()), MoveReplicas: decodeMemberSet(v.GetMoveReplicas()),
			Origin: topology.Origin{
				Kind: topology.OriginKind(v.GetOriginKind()), From: topology.IncarnationID(v.GetPromotedFrom()),
				Base: topology.Base{Log: topology.IncarnationID(v.GetBaseLog()), Position: v.GetBasePosition()},
				Cut:  v.GetCut(),
			},
		}})
	}
	return shards, nil
}

func encodeMemberSet(set topology.MemberSet) (e []uint32) {
	for _, n := range set.Members() {
		e = append(e, uint32(n))
	}
	return e
}

// isMemberSet reports whether e is a valid result of encodeMemberSet.
func isMemberSet(e []uint32) bool {
	return slices.Equal(e, encodeMemberSet(decodeMemberSet(e))) && (len(e) == 0 || slices.Max(e) <= MaxMembers)
}

func decodeMemberSet(e []uint32) (set topology.MemberSet) {
	for _, n := range e {
		set = set.With(topology.MemberNumber(n))
	}
	return set
}
