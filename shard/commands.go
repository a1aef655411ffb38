package shard

import (
	"slices"

	"github.com/troupedb/troupe/shard/admin"
	"github.com/troupedb/troupe/shard/definitions"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types"
	"github.com/troupedb/troupe/shard/types/bitmap"
	"github.com/troupedb/troupe/shard/types/generic"
	"github.com/troupedb/troupe/shard/types/geo"
	"github.com/troupedb/troupe/shard/types/hyperloglog"
	"github.com/troupedb/troupe/shard/types/sketch"
	"github.com/troupedb/troupe/shard/types/sort"
)

// Commands returns all commands that operate on one key or on one whole shard.
func Commands() []engine.Command {
	all := slices.Concat(
		admin.Commands,
		bitmap.Commands,
		definitions.Commands,
		generic.Commands(Makers()),
		geo.Commands,
		hyperloglog.Commands,
		sketch.Commands,
		sort.Commands,
	)
	for _, t := range types.All() {
		all = append(all, t.Commands...)
	}
	return append(all, engine.NewReadSliceCommand(all))
}
