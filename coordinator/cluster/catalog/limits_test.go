package catalog

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/clusterversion"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/consensus"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// TestLargestCatalogFits verifies that the largest possible entry and snapshot are within the consensus layer's limits.
func TestLargestCatalogFits(t *testing.T) {
	if MaxEntry > consensus.MaxProposal || MaxSnapshot > consensus.MaxSnapshot {
		t.Fatalf("entry and snapshot limits are %d and %d, but consensus allows only %d and %d",
			MaxEntry, MaxSnapshot, consensus.MaxProposal, consensus.MaxSnapshot)
	}
	long := func(n int) string { return strings.Repeat("x", n) }
	s := &State{
		applied: math.MaxUint64, epoch: math.MaxUint64, term: math.MaxUint64, clusterID: long(40),
		clusterName: long(MaxText),
		sharedConfig: sharedConfig{settingsEpoch: math.MaxUint64, scriptsEpoch: math.MaxUint64,
			flushEpoch: math.MaxUint64}, paused: true, clusterVersion: clusterversion.Current,
	}
	replicas := slices.Repeat([]topology.Replica{{Member: MaxMembers, IncarnationID: topology.MaxIncarnationID}},
		maxListedReplicas/MaxMembers+1)
	for n := range MaxMembers {
		s.members = append(s.members, Member{
			RaftID: math.MaxUint64, Leaving: true, livenessEpoch: math.MaxUint64,
			durableOffset: math.MaxUint64, lostTailAt: math.MaxUint64, committed: math.MaxUint64,
			resumedFrom:      LogPosition{topology.MaxIncarnationID, math.MaxUint64},
			pastIncarnations: slices.Repeat([]uint64{math.MaxUint64}, maxPastIncarnations),
			Member: topology.Member{
				Number: topology.MemberNumber(n + 1), ID: long(40), Name: long(MaxText), Zone: long(MaxText),
				Host:       long(MaxHost),
				ClientPort: 65535, GossipPort: 65535, ActorPort: 65535, PeerPort: 65535, Incarnation: math.MaxUint64,
				Endpoints: topology.Endpoints{ClusterModePort: 65535, Announced: topology.Announced{
					IP: long(MaxText), Hostname: long(MaxHost), ClientPort: 65535, ClusterModePort: 65535,
					TLSPort: 65535,
				}},
				Status: topology.Status{State: topology.Down, Since: math.MaxInt64}, InSync: replicas,
				LogVersion: math.MaxUint64,
			},
		})
	}
	var set topology.MemberSet
	for i := range set {
		set[i] = topology.MemberNumber(MaxMembers - i)
	}
	wanted := topology.NewMemberSet(set[:topology.MaxReplicationFactor]...)
	var copies staleCopies
	for i := range copies {
		copies[i] = staleCopy{set[i], copyVersion{math.MaxUint64, math.MaxUint64}}
	}
	// A set that is not full takes more space than the largest one, because it can have stale members.
	largest, set := set, topology.NewMemberSet(set[:maxStaleCopies]...)
	for range MaxShards {
		s.shards = append(s.shards, shard{keys: math.MaxInt64, staleCopies: copies, Assignment: topology.Assignment{
			Primary: MaxMembers, Epoch: math.MaxUint64, MoveTarget: MaxMembers, MoveID: math.MaxUint64,
			LostAt: math.MaxInt64, LostKeys: math.MaxInt64, SinceEpoch: math.MaxUint64, SourceMoveID: math.MaxUint64,
			LostBefore: math.MaxUint64, InSync: set, Inherited: set, Stale: set,
			Unlinked: set, Wanted: wanted, MoveReplicas: wanted,
			Origin: topology.Origin{
				Kind: topology.OriginFailedOver, From: topology.MaxIncarnationID, Cut: math.MaxUint64,
				Base: topology.Base{Log: topology.MaxIncarnationID, Position: math.MaxUint64},
			},
		}})
	}
	s.recoveryPoint.Number, s.pointShards = math.MaxUint64, s.shardsForRollback()
	for i := range s.pointShards {
		s.pointShards[i].InSync, s.pointShards[i].Inherited = largest, largest
	}
	base := len(s.Snapshot())
	for i := range MaxSettings {
		name := fmt.Sprint(i)
		s.settings = append(s.settings, setting{name, long(MaxSettingBytes/MaxSettings - len(name))})
	}
	s.settings = append(s.settings, setting{UsersSetting, long(MaxUsersBytes)})
	everyone := memberBitmap{len(memberBitmap{}) - 1: 0xff}
	s.configured = slices.Repeat(configuredValues{{setting{"a", "b"}, true, everyone, everyone, long(MaxText)}},
		maxConfiguredBytes/(configuredOverhead+2))
	for range MaxScripts {
		s.scripts = append(s.scripts, script{"", long(MaxScriptBytes / MaxScripts)})
	}
	s.functions = &Functions{Libraries: libraries("a", long(MaxLibraryBytes))}
	s.upstream = &Upstream{Id: []byte(long(maxUpstreamBytes))}
	s.requests.outcomes = slices.Repeat([]*troupev1.CatalogOutcome{
		{Id: math.MaxUint64, Epoch: math.MaxUint64, Move: math.MaxUint64},
	}, maxOutcomes)
	full := len(s.Snapshot())
	t.Logf("the largest catalog takes %d bytes, or %d without settings and scripts", full, base)
	if full > MaxSnapshot {
		t.Errorf("snapshot of %d bytes exceeds MaxSnapshot", full)
	}
}

func TestTotalSettingsSizeIsLimited(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a")
	half := strings.Repeat("x", MaxSettingBytes/2-2)
	for _, c := range []struct {
		want Refusal
		e    *Entry
	}{
		{Accepted, NewSettings("a", half, "b", half)}, // With the two names, this leaves two bytes.
		{TooManySettings, NewSettings("c", "xxx")},
		{Accepted, NewSettings("c", "x")},
		{TooManySettings, NewSettings("a", half+"x", "b", half)},
		{Accepted, NewSettings("a", "", "d", half[9:])}, // Replaced values do not count.
	} {
		if got := apply(c.e).Refused; got != c.want {
			t.Errorf("got %v, want %v", got, c.want)
		}
	}
	if v, _ := s.Setting("d"); v != half[9:] {
		t.Error("the last setting was not applied")
	}
}

func TestSettingsSwap(t *testing.T) {
	_, apply := bootstrapped(t, 1, "a")
	swap := func(before, after string) *Entry {
		return NewSettingsSwap([]string{UsersSetting, before}, []string{UsersSetting, after})
	}
	largest := strings.Repeat("x", MaxUsersBytes)
	for i, c := range []struct {
		want Refusal
		e    *Entry
	}{
		{Accepted, swap("", "1")},
		{Accepted, swap("", "1")}, // proposed twice
		{StaleEpoch, swap("", "2")},
		{TooLarge, swap("1", largest+"x")},
		{Accepted, swap("1", largest)},
		{Accepted, NewSettings("other", "has room")},
	} {
		if got := apply(c.e).Refused; got != c.want {
			t.Errorf("entry %d: got %v, want %v", i, got, c.want)
		}
	}
}
