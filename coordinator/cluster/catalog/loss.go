package catalog

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// maxLosses limits the number of losses that await an operator's acknowledgement. At the limit the oldest is dropped,
// so new losses are always reported.
const maxLosses = 32

// lossLog holds the data losses that no operator has acknowledged yet.
type lossLog struct {
	losses   []topology.Loss // Oldest first. Topologies share the slice, so it is replaced rather than modified.
	lastLoss uint64          // ID of the latest loss, whether acknowledged or not
}

// recordLoss adds a loss, unless it affects no shards.
func (l *lossLog) recordLoss(loss topology.Loss) {
	if loss.Shards == 0 {
		return
	}
	l.lastLoss++
	loss.ID = l.lastLoss
	losses := append(slices.Clone(l.losses), loss)
	l.losses = losses[max(0, len(losses)-maxLosses):]
}

// NewAcknowledgeLoss returns an entry that acknowledges all losses up to and including the given ID. Naming the ID
// ensures that a repeated or late entry cannot acknowledge a loss that the operator has not seen.
func NewAcknowledgeLoss(through uint64) *Entry {
	e := &troupev1.CatalogAcknowledgeLoss{Through: through}
	return &Entry{Change: &troupev1.CatalogEntry_AcknowledgeLoss{AcknowledgeLoss: e}}
}

func (l *lossLog) applyAcknowledgeLoss(e *troupev1.CatalogAcknowledgeLoss) Result {
	if e.GetThrough() > l.lastLoss {
		return refuse(UnknownLoss)
	}
	var remaining []topology.Loss
	for _, loss := range l.losses {
		if loss.ID > e.GetThrough() {
			remaining = append(remaining, loss)
		}
	}
	if len(remaining) == len(l.losses) {
		return unchanged()
	}
	l.losses = remaining
	return changed()
}

func (l *lossLog) encodeLosses(e *troupev1.CatalogSnapshot) {
	e.LastLoss = l.lastLoss
	for _, loss := range l.losses {
		e.Losses = append(e.Losses, &troupev1.CatalogLoss{
			Id: loss.ID, Kind: uint32(loss.Kind), At: loss.At, Node: []byte(loss.Node),
			Shards: uint32(loss.Shards), Keys: loss.Keys,
		})
	}
}

// restoreLosses decodes the output of encodeLosses, and reports whether it is valid.
func (l *lossLog) restoreLosses(e *troupev1.CatalogSnapshot) bool {
	l.lastLoss = e.GetLastLoss()
	for _, loss := range e.GetLosses() {
		if loss.GetId() > l.lastLoss || loss.GetKind() >= uint32(topology.LossKinds) || loss.GetShards() > MaxShards ||
			len(loss.GetNode()) > MaxText || len(l.losses) == maxLosses {
			return false
		}
		l.losses = append(l.losses, topology.Loss{
			ID: loss.GetId(), Kind: topology.LossKind(loss.GetKind()), At: loss.GetAt(), Node: string(loss.GetNode()),
			Shards: int(loss.GetShards()), Keys: loss.GetKeys(),
		})
	}
	return true
}
