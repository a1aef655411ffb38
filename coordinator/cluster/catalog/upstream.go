package catalog

import troupev1 "github.com/troupedb/troupe/proto/troupe/v1"

// Upstream is the state of an import or a standby. The catalog never modifies one, and nil is version 0.
type Upstream = troupev1.CatalogUpstream

// NewUpstream returns a compare-and-swap entry that installs next. It is refused with StaleEpoch unless the version of
// next follows the current one, so a delayed entry can never undo a later change.
func NewUpstream(next *Upstream) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Upstream{Upstream: next}}
}

// Upstream returns the state of the cluster's import or standby. The caller must not modify it.
func (s *State) Upstream() *Upstream { return s.upstream }

func (s *State) applyUpstream(next *Upstream) Result {
	if refused := checkUpstream(next); refused != Accepted {
		return refuse(refused)
	}
	if next.GetVersion() != s.upstream.GetVersion()+1 {
		return refuse(StaleEpoch)
	}
	s.upstream = next
	return changed()
}

func checkUpstream(u *Upstream) Refusal {
	_, knownState := troupev1.CatalogUpstream_State_name[int32(u.GetState())]
	switch {
	case u.Size() > maxUpstreamBytes:
		return TooLarge
	case !knownState, (u.GetSource() == nil) != (len(u.GetId()) == 0), u.GetImport().GetNode() > MaxMembers,
		u.GetStandby() != nil && len(u.GetStandby().GetArchiveUrl()) == 0:
		return Malformed
	}
	return Accepted
}
