package control

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// PlacementStatus says why the cluster is dense or sparse. All fields but Hub are those of a placement.Density, and are
// zero if the catalog's leader has not responded.
type PlacementStatus struct {
	Hub            topology.MemberNumber `json:"hub"` // 0 if the cluster is sparse
	Reason         string                `json:"reason"`
	Bytes          int64                 `json:"bytes"`
	Capacity       int64                 `json:"capacity"`
	CanSpread      bool                  `json:"can_spread"`
	BusyPercent    int64                 `json:"busy_percent"`
	CallsPerSecond int64                 `json:"multi_shard_calls_per_second"`
}

// SetDensity adds the leader's report, unless the cluster has gathered or spread between that report and the status.
func (p *PlacementStatus) SetDensity(d placement.Density) {
	if dense := d.Cause >= placement.SetDense && d.Cause <= placement.Overloaded; dense == (p.Hub != 0) {
		*p = PlacementStatus{p.Hub, d.Cause.String(), d.Data, d.Capacity, d.CanSpread, d.BusyPercent, d.LinkedPerSec}
	}
}

// Is reports whether the reason is one of the causes.
func (p *PlacementStatus) Is(causes ...placement.Cause) bool {
	return slices.ContainsFunc(causes, func(c placement.Cause) bool { return c.String() == p.Reason })
}

// SpreadsAt returns the value of Bytes at which a dense cluster spreads, or 0 if growth does not make it spread.
func (p *PlacementStatus) SpreadsAt() int64 {
	if !p.CanSpread || !p.Is(placement.Contended, placement.Overloaded) {
		return 0
	}
	return p.Capacity / 100 * placement.SpreadPercent
}
