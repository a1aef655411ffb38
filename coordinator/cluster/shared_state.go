package cluster

import (
	"context"
	"errors"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// SharedState changes the part of the catalog that is independent of the topology. Snapshot.ReadSharedState reads it.
// They are separate from Cluster so that tests with a hand-made topology can use them without Raft.
type SharedState struct {
	// Commit has the contract of Cluster.Propose.
	Commit func(context.Context, *catalog.Entry) (catalog.Result, error)
}

// SetSettings changes cluster-wide settings, given as name-value pairs.
func (s SharedState) SetSettings(ctx context.Context, pairs ...string) error {
	_, err := s.Commit(ctx, catalog.NewSettings(pairs...))
	return err
}

// UnsetSettings removes the cluster's values of the named settings.
func (s SharedState) UnsetSettings(ctx context.Context, names ...string) error {
	_, err := s.Commit(ctx, catalog.NewSettingsRemoval(names...))
	return err
}

// SwapSettings is a compare-and-swap: it applies newPairs if the cluster's settings match oldPairs. Both hold
// name-value pairs. It reports whether the swap took place, or the settings already had the new values.
func (s SharedState) SwapSettings(ctx context.Context, oldPairs, newPairs []string) (swapped bool, err error) {
	if _, err = s.Commit(ctx, catalog.NewSettingsSwap(oldPairs, newPairs)); errors.Is(err, catalog.StaleEpoch) {
		return false, nil
	}
	return err == nil, err
}

// AdvanceUpstream installs the next version of the state of an import or a standby. It returns false if another version
// came first.
func (s SharedState) AdvanceUpstream(ctx context.Context, next *catalog.Upstream) (advanced bool, err error) {
	if _, err = s.Commit(ctx, catalog.NewUpstream(next)); errors.Is(err, catalog.StaleEpoch) {
		return false, nil
	}
	return err == nil, err
}

// LoadScript stores a script in the catalog.
func (s SharedState) LoadScript(ctx context.Context, body []byte) error {
	_, err := s.Commit(ctx, catalog.NewScriptLoad(body))
	return err
}

// FlushScripts removes all scripts from the catalog, and returns the resulting catalog epoch.
func (s SharedState) FlushScripts(ctx context.Context) (epoch uint64, err error) {
	r, err := s.Commit(ctx, catalog.NewScriptFlush())
	return r.Epoch, err
}
