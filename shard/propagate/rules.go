package propagate

import (
	"slices"

	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/set"
	"github.com/troupedb/troupe/shard/stream"
	"github.com/troupedb/troupe/shard/words"
	"github.com/troupedb/troupe/shard/zset"
)

// rules are by the full names of commands and steps.
var rules = map[string]rule{
	"set":          {tell: setString},
	"setex":        {tell: setWithExpiry(3)},
	"psetex":       {tell: setWithExpiry(3)},
	"getset":       {tell: as("SET", 2, feed.Plain)},
	"getdel":       {tell: as("DEL", 1, feed.Plain)},
	"getex":        {tell: expiry},
	"expire":       {tell: expiry},
	"pexpire":      {tell: expiry},
	"expireat":     {tell: expiry},
	"pexpireat":    {tell: expiry},
	"incrbyfloat":  {tell: func(c *call) { c.on("SET", bulks(c.reply)[0], []byte("KEEPTTL")) }},
	"hincrbyfloat": {tell: func(c *call) { c.on("HSET", c.args[2], bulks(c.reply)[0]) }},
	"spop":         {tell: func(c *call) { c.on("SREM", bulks(c.reply)...) }},
	"xadd":         {tell: func(c *call) { c.on("XADD", streamOf(c).ExactAddArgs(c.args[2:])...) }},
	"xtrim":        {tell: func(c *call) { c.on("XTRIM", streamOf(c).ExactTrimArgs()...) }},
	"xclaim":       {tell: delivered, detailed: true},
	"xautoclaim":   {tell: delivered, detailed: true},
	"~xreadgroup":  {tell: delivered, detailed: true},
	"~xserve":      {tell: delivered, detailed: true},

	"~set":       {tell: as("MSET", 2, feed.Joins)},
	"~settext":   {tell: as("SET", 2, feed.Plain)},
	"~del":       {tell: as("DEL", 1, feed.Joins)},
	"~rename":    {tell: as("RENAME", 2, feed.Plain)},
	"~move":      {tell: as("MOVE", 2, feed.Plain)},
	"~pfcount":   {tell: as("PFCOUNT", 1, feed.Plain)},
	"~flushdb":   {tell: as("FLUSHDB", 0, feed.Whole), always: true},
	"~flushall":  {tell: as("FLUSHALL", 0, feed.Whole), always: true},
	"~swapdb":    {tell: as("SWAPDB", 2, feed.Whole), always: true},
	"~lpopfirst": {tell: pop("RIGHT", "RPOP", "LPOP")},
	"~zpop":      {tell: pop(zset.MaxArg, "ZPOPMAX", "ZPOPMIN")},
	"~zmpop":     {tell: pop(zset.MaxArg, "ZPOPMAX", "ZPOPMIN")},
	"~lrotate":   {tell: func(c *call) { c.on("LMOVE", c.args[1:4]...) }},

	// These build a large value in many steps. To send it whole after each would take quadratic time.
	"~lextend": {tell: func(c *call) { c.on("RPUSH", words.Packed(c.args[2]).Args()...) }},
	"~sextend": {tell: extendSet},
	"~zextend": {tell: extendSortedSet},
	"~fill":    {tell: filled, always: true},
	"~load":    {tell: loaded, always: true},
}

// as returns the rule of a command that is another one with its first n arguments.
func as(name string, n int, flag feed.Flag) func(*call) {
	return func(c *call) { c.Add(flag, c.key.DB, name, c.args[1:1+n]...) }
}

// bulks returns the strings of a reply.
func bulks(b []byte) (all [][]byte) {
	for len(b) > 0 {
		var v reply.Value
		if v, b = reply.Parse(b); v.Kind == '$' {
			all = append(all, v.Bulk)
		}
	}
	return all
}

func setString(c *call) {
	switch options := c.args[3:]; {
	case len(options) == 0:
		verbatim(c)
	case c.ks.Expiry(c.record()) != 0 && !slices.ContainsFunc(options, is("KEEPTTL")):
		setWithExpiry(2)(c)
	default:
		c.on("SET", slices.Insert(slices.DeleteFunc(slices.Clone(options), is("GET")), 0, c.args[2])...)
	}
}

// setWithExpiry returns the rule of a command that sets the string at this argument, and a time to live.
func setWithExpiry(value int) func(*call) {
	return func(c *call) { c.on("SET", c.args[value], []byte("PXAT"), integer(c.ks.Expiry(c.record()))) }
}

func expiry(c *call) {
	switch r := c.record(); {
	case r == 0:
		c.on("DEL")
	case c.ks.Expiry(r) == 0:
		c.on("PERSIST")
	case c.name == "GETEX":
		c.on("PEXPIREAT", integer(c.ks.Expiry(r)))
	default:
		c.on("PEXPIREAT", append([][]byte{integer(c.ks.Expiry(r))}, c.args[3:]...)...)
	}
}

// pop returns the rule of a step with a key, an end and perhaps a count. With a count it replies with the key and an array
// of what it has popped.
func pop(end, there, otherwise string) func(*call) {
	return func(c *call) {
		name := otherwise
		if is(end)(c.args[2]) {
			name = there
		}
		if len(c.args) == 3 {
			c.on(name)
			return
		}
		_, rest := reply.Parse(c.reply)
		_, rest = reply.Parse(rest)
		popped, _ := reply.Parse(rest)
		c.on(name, integer(int64(popped.Len)))
	}
}

func extendSet(c *call) {
	var all [][]byte
	for members := set.Members(c.args[2]).Parse(); members.Left > 0; {
		member, _ := members.Next()
		all = append(all, member)
	}
	if len(all) > 0 {
		c.on("SADD", all...)
	}
}

func extendSortedSet(c *call) {
	var all [][]byte
	for pair := range slices.Chunk(c.args[2:], 2) {
		all = append(all, num.AppendDouble(nil, zset.ScoreOf(pair[1])), pair[0])
	}
	if len(all) > 0 {
		c.on("ZADD", all...)
	}
}

// filled sends the key after the last step, which has an event.
func filled(c *call) {
	if len(c.args) > 3 {
		wholeKey(c)
	}
}

// loaded sends the key after the last step, which has the options of RESTORE.
func loaded(c *call) {
	if len(c.args) >= 5 {
		restore(c, c.args[5:]...)
	}
}

func streamOf(c *call) *stream.Stream { return c.ks.Object(c.record()).(*stream.Stream) }

func delivered(c *call) {
	streamOf(c).PropagateDeliveries(c.key.Name, c.Parts, func(name string, args ...[]byte) { c.Add(feed.Plain, c.key.DB, name, args...) })
}
