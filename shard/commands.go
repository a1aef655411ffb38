package shard

import (
	"slices"

	"github.com/troupedb/troupe/shard/admin"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/bitmap"
	"github.com/troupedb/troupe/shard/types/generic"
	"github.com/troupedb/troupe/shard/types/geo"
	"github.com/troupedb/troupe/shard/types/hash"
	"github.com/troupedb/troupe/shard/types/hyperloglog"
	"github.com/troupedb/troupe/shard/types/list"
	"github.com/troupedb/troupe/shard/types/set"
	"github.com/troupedb/troupe/shard/types/sort"
	"github.com/troupedb/troupe/shard/types/str"
	"github.com/troupedb/troupe/shard/types/stream"
	"github.com/troupedb/troupe/shard/types/zset"
)

// Commands returns all commands that operate on one key or on one whole shard.
func Commands() []engine.Command {
	all := slices.Concat(
		admin.Commands,
		bitmap.Commands,
		generic.Commands(Makers()),
		geo.Commands,
		hash.Commands,
		hyperloglog.Commands,
		list.Commands,
		set.Commands,
		sort.Commands,
		str.Commands,
		stream.Commands,
		zset.Commands,
	)
	return append(all, engine.NewReadSliceCommand(all))
}
