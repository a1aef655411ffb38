package catalog

import (
	"fmt"
	"slices"

	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// Package clusterversion describes the cluster version.
//
// Invariant: every member supports the version in force. A node without that support is refused when it joins or
// restarts, and the leader raises the version only when all members support the next one. The version never decreases.

// supports reports whether the joining member supports the given cluster version.
func supports(m *troupev1.CatalogMember, version uint32) bool {
	return m.GetMinClusterVersion() <= version && version <= m.GetMaxClusterVersion()
}

// NewRaiseVersion returns an entry that puts a cluster version in force. The entry is refused if a member has joined,
// left or restarted in the meantime, because a new process might not support that version.
func NewRaiseVersion(members []Member, version uint32) *Entry {
	e := &troupev1.CatalogRaiseVersion{ClusterVersion: version}
	for i := range members {
		e.Members = append(e.Members, members[i].incarnationRef().encode())
	}
	return &Entry{Change: &troupev1.CatalogEntry_RaiseVersion{RaiseVersion: e}}
}

// raiseVersionActions proposes the next cluster version once the heartbeats of all members declare support for it.
func raiseVersionActions(s *State, v View) []Action {
	next := s.clusterVersion + 1
	if slices.ContainsFunc(s.members, func(m Member) bool { return v.lastHeartbeat(&m).MaxClusterVersion < next }) {
		return nil
	}
	return []Action{Propose{NewRaiseVersion(s.members, next), fmt.Sprint("all members support cluster version ", next)}}
}

func (s *State) applyRaiseVersion(e *troupev1.CatalogRaiseVersion) Result {
	if len(e.GetMembers()) != len(s.members) {
		return refuse(StalePlan)
	}
	for _, ref := range e.GetMembers() {
		if _, refused := s.lookupRef(ref); refused != Accepted {
			return refuse(refused)
		}
	}
	if e.GetClusterVersion() <= s.clusterVersion {
		return unchanged()
	}
	s.clusterVersion = e.GetClusterVersion()
	return changed()
}
