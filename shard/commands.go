package shard

import (
	"slices"

	"github.com/troupedb/troupe/shard/admin"
	"github.com/troupedb/troupe/shard/bitmap"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/generic"
	"github.com/troupedb/troupe/shard/geo"
	"github.com/troupedb/troupe/shard/hash"
	"github.com/troupedb/troupe/shard/hyperloglog"
	"github.com/troupedb/troupe/shard/list"
	"github.com/troupedb/troupe/shard/set"
	"github.com/troupedb/troupe/shard/sort"
	"github.com/troupedb/troupe/shard/str"
	"github.com/troupedb/troupe/shard/stream"
	"github.com/troupedb/troupe/shard/zset"
)

// Commands are all commands that touch one key or one whole shard.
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
		nextVersionCommands,
	)
	return append(all, engine.NewReadSliceCommand(all))
}
