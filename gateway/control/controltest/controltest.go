// Package controltest provides a base for test doubles of control.Cluster.
package controltest

import (
	"context"

	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/cluster/replication"
	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/control"
)

// Idle is a cluster in which nothing has happened. It implements only the settings, and the methods that a node calls
// for INFO and the console. Any other method panics, unless the test double that embeds Idle defines it.
type Idle struct {
	control.Cluster
	Settings *config.Store // receives the changes to the cluster's settings
}

// SetSettings implements control.Cluster.
func (c Idle) SetSettings(_ context.Context, pairs ...string) error { return c.Settings.Adopt(pairs) }

// SwapSettings implements control.Cluster.
func (c Idle) SwapSettings(ctx context.Context, before, after []string) (swapped bool, err error) {
	return c.Settings.SwapSettings(ctx, before, after)
}

// ReplicationStats implements control.Cluster.
func (Idle) ReplicationStats() replication.Stats { return replication.Stats{} }

// HasRecoveryPoint implements control.Cluster.
func (Idle) HasRecoveryPoint() bool { return false }

// SecondCluster implements control.Cluster.
func (Idle) SecondCluster() string { return "" }

// Links implements control.Cluster.
func (Idle) Links() []control.PeerLink { return nil }

// JoinCommand implements control.Cluster.
func (Idle) JoinCommand() string { return "" }

// RecentSplits implements control.Cluster.
func (Idle) RecentSplits() []control.SplitStatus { return nil }

// LastAbort implements control.Cluster.
func (Idle) LastAbort() (move uint64, cause string) { return 0, "" }

// RejectionStats implements control.Cluster.
func (Idle) RejectionStats() cluster.RejectionStats { return cluster.RejectionStats{} }

// CatalogLog implements control.Cluster.
func (Idle) CatalogLog() (index, bytes uint64) { return 0, 0 }
