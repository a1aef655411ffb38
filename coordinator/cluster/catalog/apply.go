package catalog

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// Apply applies the log entry at index. It refuses an index that is not greater than the last applied one.
func (s *State) Apply(index uint64, data []byte) Result {
	if index <= s.applied {
		return Result{Epoch: s.epoch, Refused: Replayed}
	}
	s.applied = index
	if len(data) > MaxEntry {
		return Result{Epoch: s.epoch, Refused: TooLarge}
	}
	e, err := troupev1.DecodeCatalogEntry(data)
	if err != nil {
		return Result{Epoch: s.epoch, Refused: Malformed}
	}
	r := s.applyOnce(e)
	r.Request = e.GetRequest()
	return r
}

// apply applies e, and starts a new epoch if that changes the state.
func (s *State) apply(e *Entry) Result {
	r := s.dispatch(e)
	if r.Changed {
		s.epoch++
		s.pruneSets()
		s.skipSwitchbacks()
		if invariants.Enabled {
			if err := s.check(); err != nil {
				panic(fmt.Sprintf("catalog: entry %d leaves an invalid state: %v", s.applied, err))
			}
		}
	}
	r.Epoch = s.epoch
	return r
}

// Preview reports whether applying e now would be a no-op, and if so returns the result. It examines only settings and
// script-load entries. The leader keeps such no-ops out of the log, because they can be large and clients can repeat
// them at will. A repeated attempt is never a no-op, because its outcome must keep a delayed one from being applied.
func (s *State) Preview(e *Entry) (r Result, noop bool) {
	if e.GetSettings() == nil && e.GetSettingsSwap() == nil && e.GetConfigure() == nil && e.GetScriptLoad() == nil ||
		e.GetIdentity().GetRepeated() {
		return Result{}, false
	}
	trial := *s
	trial.settings, trial.scripts = slices.Clone(s.settings), slices.Clone(s.scripts)
	r = trial.dispatch(e)
	r.Epoch = s.epoch
	return r, !r.Changed
}

// dispatch applies e. Every handler performs all of its checks before it modifies the state.
func (s *State) dispatch(e *Entry) Result {
	if b, ok := e.GetChange().(*troupev1.CatalogEntry_Bootstrap); ok {
		return s.applyBootstrap(b.Bootstrap)
	}
	if s.clusterID == "" {
		return refuse(NoCluster)
	}
	switch c := e.GetChange().(type) {
	case *troupev1.CatalogEntry_Lead:
		return s.applyLead(c.Lead)
	case *troupev1.CatalogEntry_Join:
		return s.applyJoin(c.Join)
	case *troupev1.CatalogEntry_Down:
		return s.applyDown(c.Down)
	case *troupev1.CatalogEntry_Up:
		return s.applyUp(c.Up)
	case *troupev1.CatalogEntry_Leaving:
		return s.applyLeaving(c.Leaving)
	case *troupev1.CatalogEntry_Stay:
		return s.applyStay(c.Stay)
	case *troupev1.CatalogEntry_Left:
		return s.applyLeft(c.Left)
	case *troupev1.CatalogEntry_Remove:
		return s.applyRemove(c.Remove)
	case *troupev1.CatalogEntry_MoveBegin:
		return s.applyMoveBegin(c.MoveBegin)
	case *troupev1.CatalogEntry_MoveCommit:
		return s.applyMoveCommit(c.MoveCommit)
	case *troupev1.CatalogEntry_MoveAbort:
		return s.applyMoveAbort(c.MoveAbort)
	case *troupev1.CatalogEntry_Settings:
		if removed := c.Settings.GetRemoved(); len(removed) > 0 {
			return s.removeSettings(removed)
		}
		return s.applySettings(c.Settings.GetSettings())
	case *troupev1.CatalogEntry_SettingsSwap:
		return s.applySettingsSwap(c.SettingsSwap)
	case *troupev1.CatalogEntry_Configure:
		return s.applyConfigure(c.Configure)
	case *troupev1.CatalogEntry_Upstream:
		return s.applyUpstream(c.Upstream)
	case *troupev1.CatalogEntry_ScriptLoad:
		return s.applyScriptLoad(c.ScriptLoad)
	case *troupev1.CatalogEntry_ScriptFlush:
		return s.applyScriptFlush()
	case *troupev1.CatalogEntry_FunctionSwap:
		return s.applyFunctionSwap(c.FunctionSwap)
	case *troupev1.CatalogEntry_Balance:
		return s.applyBalance(c.Balance)
	case *troupev1.CatalogEntry_Quarantine:
		return s.applyQuarantine(c.Quarantine)
	case *troupev1.CatalogEntry_PlacementMode:
		return s.applyPlacementMode(c.PlacementMode)
	case *troupev1.CatalogEntry_ReplicaAdd:
		return s.applyReplicaAdd(c.ReplicaAdd)
	case *troupev1.CatalogEntry_ReplicaDrop:
		return s.applyReplicaDrop(c.ReplicaDrop)
	case *troupev1.CatalogEntry_ForgetCopies:
		return s.applyForgetCopies(c.ForgetCopies)
	case *troupev1.CatalogEntry_PlaceReplicas:
		return s.applyPlaceReplicas(c.PlaceReplicas)
	case *troupev1.CatalogEntry_Failover:
		return s.applyFailover(c.Failover)
	case *troupev1.CatalogEntry_RaiseVersion:
		return s.applyRaiseVersion(c.RaiseVersion)
	case *troupev1.CatalogEntry_GracefulRestart:
		return s.applyGracefulRestart(c.GracefulRestart)
	case *troupev1.CatalogEntry_Stop:
		return s.applyStop(c.Stop)
	case *troupev1.CatalogEntry_Switchover:
		return s.applySwitchover(c.Switchover)
	case *troupev1.CatalogEntry_RecoveryPoint:
		return s.applyRecoveryPoint(c.RecoveryPoint)
	case *troupev1.CatalogEntry_DurableOffsets:
		return s.applyDurableOffsets(c.DurableOffsets)
	case *troupev1.CatalogEntry_Rollback:
		return s.applyRollback(c.Rollback)
	case *troupev1.CatalogEntry_KeyPatterns:
		return s.applyKeyPatterns(c.KeyPatterns)
	case *troupev1.CatalogEntry_AcknowledgeLoss:
		return s.applyAcknowledgeLoss(c.AcknowledgeLoss)
	}
	return refuse(Malformed)
}

func (s *State) applyBootstrap(e *troupev1.CatalogBootstrap) Result {
	id, name := string(e.GetClusterId()), string(e.GetCluster())
	slots, err := decodeSlots(e.GetFirstSlots(), e.GetKeyPatterns())
	switch {
	case s.clusterID == id && id != "":
		return unchanged()
	case s.clusterID != "":
		return refuse(OtherCluster)
	case !isID(id) || len(name) > MaxText || err != nil || slots.Shards() > MaxShards:
		return refuse(Malformed)
	}
	m, ok := newMember(e.GetMember(), e.GetAt())
	if !ok || m.Incarnation == 0 || m.Witness {
		return refuse(Malformed)
	}
	if !s.hasRoomFor(&m, e.GetConfigured()) {
		return refuse(TooManySettings)
	}
	m.Number, m.IncarnationID = 1, s.nextIncarnationID()
	s.clusterID, s.clusterName, s.members, s.clusterVersion =
		id, name, []Member{m}, e.GetMember().GetMaxClusterVersion()
	s.slots, s.shards = slots, make([]shard, slots.Shards())
	for i := range s.shards {
		s.shards[i].Primary, s.shards[i].Epoch, s.shards[i].SinceEpoch = m.Number, 1, 1
		s.shards[i].clearSet()
	}
	if r := s.applySettings(e.GetSettings()); r.Refused != Accepted {
		*s = State{applied: s.applied}
		return r
	}
	s.setConfigured(s.configured.with(&m, e.GetConfigured()))
	return Result{Changed: true, Number: m.Number}
}

// applyLead records the start of a leader's term.
func (s *State) applyLead(e *troupev1.CatalogLead) Result {
	switch term := e.GetTerm(); {
	case term < s.term || term == 0:
		return refuse(StaleTerm)
	case term == s.term:
		return unchanged()
	}
	s.term = e.GetTerm()
	return changed()
}

func (s *State) applyBalance(e *troupev1.CatalogBalance) Result {
	if s.paused == e.GetPaused() {
		return unchanged()
	}
	s.paused = e.GetPaused()
	return changed()
}
