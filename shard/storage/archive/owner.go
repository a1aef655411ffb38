package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/troupedb/troupe/shard/slot"
)

// Owner identifies the cluster that has written a manifest.
type Owner struct {
	Name string `json:"name"` // the value of --cluster
	// Origin is the ID that the cluster had when it was created, and ID its current one. They differ once the cluster
	// has been recovered from a loss of quorum, which Recoveries counts.
	Origin     string `json:"origin"`
	ID         string `json:"id"`
	Recoveries int    `json:"recoveries,omitzero"`
}

// Takeover records that a cluster has lost the archive to another.
type Takeover struct {
	Time time.Time `json:"time"`
	From Owner     `json:"from"`
	// LastPoint is the newest restore point before the takeover, or zero.
	LastPoint Stamp `json:"last_point,omitzero"`
	// RetentionPeriod is that of From. It still applies to the points before the takeover.
	RetentionPeriod time.Duration `json:"retention_period,omitzero"`
	// Promotion means that the new owner was a standby of From, which must therefore refuse writes.
	Promotion bool `json:"promotion,omitzero"`
}

// maxTakeovers limits Manifest.Takeovers.
const maxTakeovers = 32

// OwnerID returns the eight hexadecimal digits by which an operator names the manifest's owner. A cluster that regains
// the archive gets a new owner ID, so that repeating an old command cannot take the archive from it again.
func (m *Manifest) OwnerID() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d", m.Owner.Origin, m.OwnedSince))
	return fmt.Sprintf("%x", sum[:4])
}

// OwnedBy reports whether a cluster may continue the archive after m without a takeover. That is the cluster that wrote
// m, or its successor after a recovery, unless an operator has taken the archive from that successor.
func (m *Manifest) OwnedBy(o Owner) bool {
	replaced := slices.ContainsFunc(m.Takeovers, func(t Takeover) bool { return t.From.ID == o.ID })
	return m.Owner.Origin == o.Origin && (m.Owner.ID == o.ID || m.Owner.Recoveries < o.Recoveries && !replaced)
}

// IsTakeover reports whether the manifest only records a takeover.
func (m *Manifest) IsTakeover() bool { return m.Number == m.OwnedSince && len(m.Takeovers) > 0 }

// LastTakeover returns the takeover that made the manifest's cluster the owner, or the zero value if it began the
// archive.
func (m *Manifest) LastTakeover() Takeover {
	if len(m.Takeovers) == 0 {
		return Takeover{}
	}
	return m.Takeovers[len(m.Takeovers)-1]
}

// TakeoverFrom returns the last takeover by which a cluster lost the archive, or the zero value if there is none.
func (m *Manifest) TakeoverFrom(o Owner) Takeover {
	for _, t := range slices.Backward(m.Takeovers) {
		if t.From.Origin == o.Origin {
			return t
		}
	}
	return Takeover{}
}

// Claim is an operator's decision that a cluster becomes the owner of an archive.
type Claim struct {
	Owner     Owner
	Replaces  string // the Manifest.OwnerID that the archive must have
	Promotion bool   // see Takeover.Promotion
}

// OwnerError means that an archive has another owner than a Claim names.
type OwnerError struct{ Latest *Manifest }

func (e *OwnerError) Error() string {
	return fmt.Sprintf("the archive now belongs to cluster %.64q with the owner ID %s", e.Latest.Owner.Name,
		e.Latest.OwnerID())
}

// TakeOver makes a cluster the archive's owner by creating the next manifest, and returns the newest manifest. It does
// nothing if the cluster is the owner already, so it can be repeated. If the claim names another owner than the archive
// has, the error is an *OwnerError. After other errors, the outcome is unknown.
func (a *Archive) TakeOver(ctx context.Context, c Claim, now time.Time) (*Manifest, error) {
	previous, err := a.Head(ctx)
	for {
		switch {
		case err != nil:
			return nil, err
		case previous == nil:
			return nil, errors.New("the archive is empty")
		case previous.OwnedBy(c.Owner):
			return previous, nil
		case previous.OwnerID() != c.Replaces:
			return nil, &OwnerError{previous}
		}
		next := previous.TakenOver(c, now)
		if err := a.CreateManifest(ctx, next); !errors.Is(err, fs.ErrExist) {
			return next, err
		}
		previous, err = a.Manifest(ctx, next.Number) // Listing could take longer than the owner's next round.
	}
}

// TakenOver returns the manifest that follows m and records a takeover. All slots have a gap in it.
func (m *Manifest) TakenOver(c Claim, now time.Time) *Manifest {
	next := m.Successor(now)
	next.Owner, next.OwnedSince = c.Owner, next.Number
	next.Ranges = []Range{{Slots: slot.Count, Since: next.Number}}
	next.Takeovers = append(slices.Clone(m.Takeovers[max(0, len(m.Takeovers)-maxTakeovers+1):]), Takeover{
		Time: next.Time, From: m.Owner, LastPoint: m.LastPoint, RetentionPeriod: m.RetentionPeriod,
		Promotion: c.Promotion,
	})
	action := "took the archive over"
	if c.Promotion {
		action = "was promoted, and took the archive over"
	}
	text := fmt.Sprintf("Cluster %s (owner ID %s) %s from %s", c.Owner.Name, next.OwnerID(), action, m.OwnerID())
	next.Events = []Event{{Time: next.Time, Kind: OwnerEvent, Text: text}}
	return next
}
