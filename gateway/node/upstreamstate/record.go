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
	// Promotion is this cluster's promotion for as long as it is not recorded in the archive, and zero otherwise.
	Promotion Promotion
	// Superseded makes the cluster refuse writes, because its standby has been promoted. SupersededAt is the time of
	// that promotion in Unix milliseconds. It outlasts Superseded, so that each promotion takes effect only once.
	Superseded   bool
	SupersededAt int64
}

// Promotion names the archive that a promoted standby has followed, and the owner ID of its source.
type Promotion struct{ URL, Replaces string }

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
	e, u := &catalog.Upstream{
		Version: r.Version, AbandonedId: []byte(r.AbandonedID), Superseded: r.Superseded, SupersededAt: r.SupersededAt,
		PromotionUrl: []byte(r.Promotion.URL), PromotionReplaces: []byte(r.Promotion.Replaces),
	}, r.Upstream
	switch {
	case u == nil:
		return e
	case u.IsStandby():
		e.Source = &troupev1.CatalogUpstream_Standby{Standby: &troupev1.CatalogStandby{
			ArchiveUrl: []byte(u.Archive), Replace: u.Replace,
		}}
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
	r := Record{
		Version: e.GetVersion(), AbandonedID: string(e.GetAbandonedId()),
		Superseded: e.GetSuperseded(), SupersededAt: e.GetSupersededAt(),
		Promotion: Promotion{string(e.GetPromotionUrl()), string(e.GetPromotionReplaces())},
	}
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
		u.Replace = e.GetStandby().GetReplace()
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
