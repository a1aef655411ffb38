package upstreamstate

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/node/admission"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// Record is one version of the catalog's record.
type Record struct {
	Version  uint64
	Upstream *admission.Upstream // nil unless an import is in progress or the cluster is a standby
	// AbandonedID is the ID of the last import that was stopped while its data was incomplete, or "".
	AbandonedID string
}

// Import returns the import that is in progress, or nil if there is none.
func (r Record) Import() *admission.Upstream {
	if r.Upstream.IsStandby() {
		return nil
	}
	return r.Upstream
}

// Has reports whether the import or the standby with the given ID is in progress.
func (r Record) Has(id string) bool { return r.Upstream != nil && r.Upstream.ID == id }

// With returns r with another import or standby, or with neither if u is nil.
func (r Record) With(u *admission.Upstream) Record {
	r.Upstream = u
	return r
}

// WithState returns r with another state of its Upstream, which must not be nil.
func (r Record) WithState(state admission.UpstreamState) Record {
	u := *r.Upstream
	u.State, u.Synced = state, u.Synced || state == admission.UpstreamUp
	return r.With(&u)
}

// states is indexed by the encoding of a state.
var states = []admission.UpstreamState{
	troupev1.CatalogUpstream_STATE_DOWN:    admission.UpstreamDown,
	troupev1.CatalogUpstream_STATE_LOADING: admission.UpstreamLoading,
	troupev1.CatalogUpstream_STATE_UP:      admission.UpstreamUp,
}

func (r Record) encode() *catalog.Upstream {
	e, u := &catalog.Upstream{Version: r.Version, AbandonedId: []byte(r.AbandonedID)}, r.Upstream
	switch {
	case u == nil:
		return e
	case u.IsStandby():
		e.Source = &troupev1.CatalogUpstream_Standby{Standby: &troupev1.CatalogStandby{ArchiveUrl: []byte(u.Archive)}}
	default:
		e.Source = &troupev1.CatalogUpstream_Import{Import: &troupev1.CatalogImport{
			Node: uint32(u.Node), Url: []byte(u.URL), Host: []byte(u.Host), Port: uint32(u.Port),
			MayScan: u.MayScan, Synced: u.Synced,
		}}
	}
	e.Id, e.RequestedBy = []byte(u.ID), []byte(u.RequestedBy)
	e.State = troupev1.CatalogUpstream_State(slices.Index(states, u.State))
	return e
}

// decode decodes a message that the catalog has validated.
func decode(e *catalog.Upstream) Record {
	r := Record{Version: e.GetVersion(), AbandonedID: string(e.GetAbandonedId())}
	if e.GetSource() == nil {
		return r
	}
	u := &admission.Upstream{ID: string(e.GetId()), RequestedBy: string(e.GetRequestedBy())}
	u.State = states[e.GetState()]
	if im := e.GetImport(); im != nil {
		u.URL, u.Host, u.Port = string(im.GetUrl()), string(im.GetHost()), int(im.GetPort())
		u.Node, u.MayScan, u.Synced = topology.MemberNumber(im.GetNode()), im.GetMayScan(), im.GetSynced()
	} else {
		u.Host, u.Archive = admission.StandbyHost, string(e.GetStandby().GetArchiveUrl())
	}
	return r.With(u)
}

// CheckSize returns an error if u does not fit in the catalog.
func CheckSize(u *admission.Upstream) error {
	if len(u.URL)+len(u.Host)+len(u.Archive)+len(u.RequestedBy) > catalog.MaxUpstreamText {
		return fmt.Errorf("the source's URL and the client's user name exceed the limit of %d bytes",
			catalog.MaxUpstreamText)
	}
	return nil
}
