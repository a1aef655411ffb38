package bloom

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/filter"
)

var infoSpec = command.Spec{
	Name:       "bf.info",
	Number:     782,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Reports the parameters and the usage of a Bloom filter",
	Complexity: "O(L), where L is the number of layers",
	Arity:      -2,
	Flags:      command.ReadOnly | command.Module | command.Fast,
	ACL:        command.CatRead | command.CatFast | command.CatBloom,
	Keys:       filter.ReadKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		filter.KeyArg,
		{Name: "single_value", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "capacity", Type: command.ArgPureToken, Token: "CAPACITY"},
			{Name: "size", Type: command.ArgPureToken, Token: "SIZE"},
			{Name: "filters", Type: command.ArgPureToken, Token: "FILTERS"},
			{Name: "items", Type: command.ArgPureToken, Token: "ITEMS"},
			{Name: "expansion", Type: command.ArgPureToken, Token: "EXPANSION"},
		}},
	},
}

func info(c *engine.Ctx) {
	if len(c.Args) > 3 {
		c.Out.Error(reply.WrongArity(c.Name))
		return
	}
	v, ok := filter.Require(c, Kind)
	if !ok {
		return
	}
	fields := infoFields(v.Bytes())
	if len(c.Args) == 3 {
		i := slices.IndexFunc(fields, func(f infoField) bool { return c.ArgIs(2, f.keyword) })
		if i < 0 {
			c.Out.Error("Invalid information value")
			return
		}
		if !c.Out.Resp3() {
			c.Out.Array(1)
			fields[i].writeValue(c.Out)
			return
		}
		fields = fields[i : i+1]
	}
	c.Out.Map(len(fields))
	for _, f := range fields {
		c.Out.Simple(f.label)
		f.writeValue(c.Out)
	}
}

type infoField struct {
	keyword, label string
	value          uint64
	null           bool
}

func (f *infoField) writeValue(w *reply.Writer) {
	if f.null {
		w.Null()
	} else {
		w.Int(int64(f.value))
	}
}

// The reported size counts the headers as RedisBloom does, so that equal filters have equal replies.
const (
	reportedChainBytes = 32
	reportedLayerBytes = 64
)

func infoFields(ch chain) []infoField {
	capacity, size := uint64(0), uint64(reportedChainBytes)
	for _, l := range ch.layers() {
		capacity += l.capacity()
		size += reportedLayerBytes + uint64(len(l.table()))
	}
	return []infoField{
		{"CAPACITY", "Capacity", capacity, false},
		{"SIZE", "Size", size, false},
		{"FILTERS", "Number of filters", uint64(ch.layerCount()), false},
		{"ITEMS", "Number of items inserted", ch.count(), false},
		{"EXPANSION", "Expansion rate", uint64(ch.expansion()), ch.flags()&nonScaling != 0},
	}
}
