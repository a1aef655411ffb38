package standby

import (
	"context"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard/storage/archive"
)

var errLibrariesTooLarge = damageError{
	fmt.Errorf("the source's function libraries exceed %d KiB", catalog.MaxLibraryBytes>>10),
}

// compileFunctions returns the source's function libraries.
func (j *job) compileFunctions(state *archive.State) (*script.Functions, error) {
	var sources []string
	size := 0
	for _, code := range state.Functions {
		size += len(code)
		if size > catalog.MaxLibraryBytes {
			return nil, errLibrariesTooLarge
		}
		sources = append(sources, string(code))
	}
	libraries, err := j.node.Scripts.RestoreLibraries(sources)
	if err != nil {
		return nil, damageError{fmt.Errorf("the source's function libraries cannot be loaded: %w", err)}
	}
	return libraries, nil
}

// adoptFunctions gives the cluster the source's function libraries.
func (j *job) adoptFunctions(ctx context.Context, state *archive.State) error {
	current := j.node.Scripts.Functions()
	next, err := j.compileFunctions(state)
	if err != nil || slices.Equal(current.Sources(), next.Sources()) {
		return err
	}
	// The swap fails if anything has changed the libraries since they were read. If the shards still have the job's
	// position after that read, it cannot undo the work of another job or of a client of the promoted cluster.
	shards, err := j.viewShards(ctx)
	if err != nil {
		return err
	}
	if shards.summary() != j.shards.summary() {
		return errConflict
	}
	ctx, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	swapped, err := j.node.Membership.Cluster().SwapFunctions(ctx, current, next) // Jobs run only on members.
	if err == nil && !swapped {
		return errConflict
	}
	return err
}
