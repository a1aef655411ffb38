package propagate

import (
	"encoding/binary"
	"slices"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/troupedb/troupe/shard/types/bloom"
	"github.com/troupedb/troupe/shard/types/cuckoo"
	"github.com/troupedb/troupe/shard/types/hash"
	"github.com/troupedb/troupe/shard/types/set"
	"github.com/troupedb/troupe/shard/types/str"
	"github.com/troupedb/troupe/shard/types/stream"
	"github.com/troupedb/troupe/shard/types/zset"
)

// rules is keyed by the full names of commands and saga steps.
var rules = map[string]rule{
	"set":          {emit: setString},
	"setex":        {emit: emitString},
	"psetex":       {emit: emitString},
	"getset":       {emit: renamedTo("SET", 2, feed.Plain)},
	"getdel":       {emit: renamedTo("DEL", 1, feed.Plain)},
	"delex":        {emit: renamedTo("DEL", 1, feed.Plain)},
	"delifeq":      {emit: renamedTo("DEL", 1, feed.Plain)},
	"increx":       {emit: emitIncrement, needsPrior: true},
	"getex":        {emit: emitExpiry},
	"expire":       {emit: emitExpiry},
	"pexpire":      {emit: emitExpiry},
	"expireat":     {emit: emitExpiry},
	"pexpireat":    {emit: emitExpiry},
	"incrbyfloat":  {emit: func(c *call) { c.emit("SET", bulkStrings(c.reply)[0], []byte("KEEPTTL")) }},
	"hincrbyfloat": {emit: emitFields},
	"hexpire":      {emit: emitFields},
	"hpexpire":     {emit: emitFields},
	"hexpireat":    {emit: emitFields},
	"hpexpireat":   {emit: emitFields},
	"hpersist":     {emit: emitPersistFields},
	"hgetdel":      {emit: emitFields},
	"hgetex":       {emit: emitFields},
	"hsetex":       {emit: emitFields},
	"spop":         {emit: emitPopped},
	"xadd":         {emit: func(c *call) { streamPropagator(c).Add(c.args[2:]) }, detailed: true},
	"xtrim":        {emit: func(c *call) { streamPropagator(c).Trim() }, detailed: true},
	"xdelex":       {emit: func(c *call) { streamPropagator(c).Delete() }, detailed: true},
	"xackdel":      {emit: func(c *call) { streamPropagator(c).Delete() }, detailed: true},
	"xclaim":       {emit: emitDeliveries, detailed: true},
	"xautoclaim":   {emit: emitDeliveries, detailed: true},
	"~xreadgroup":  {emit: emitDeliveries, detailed: true},
	"~xserve":      {emit: emitDeliveries, detailed: true},

	"bf.reserve":  {emit: bloomFilter.emitCreation},
	"bf.add":      bloomFilter.adds(allArgs),
	"bf.madd":     bloomFilter.adds(allArgs),
	"bf.insert":   bloomFilter.adds(bloom.InsertItems),
	"cf.reserve":  {emit: cuckooFilter.emitCreation},
	"cf.add":      cuckooFilter.adds(allArgs),
	"cf.addnx":    cuckooFilter.adds(allArgs),
	"cf.insert":   cuckooFilter.adds(cuckoo.InsertItems),
	"cf.insertnx": cuckooFilter.adds(cuckoo.InsertItems),
	"cf.del":      {emit: emitCompacting},
	"cf.compact":  {emit: emitCompacting},

	"ts.create":    {emit: emitWholeKey},
	"~tsadd":       addsSample(emitSample),
	"~tsmadd":      addsSample(emitSample),
	"~tsincrby":    incrementsSample("TS.INCRBY"),
	"~tsdecrby":    incrementsSample("TS.DECRBY"),
	"~tsdel":       seriesRule(renamedTo("TS.DEL", 3, feed.Plain)),
	"~tsaddrule":   seriesRule(func(c *call) { c.emit("TS.CREATERULE", c.args[2:]...) }),
	"~tsunlink":    seriesRule(emitRuleDeletion),
	"~tscompact":   {emit: emitNewDestination},
	"~tscreated":   {emit: func(c *call) { c.series().PropagateRules(c.emit) }, always: true},
	"~tsrenaming":  {emit: renamedTo("RENAME", 2, feed.Plain), always: true},
	"~tsrelink":    {emit: emitNothing},
	"~tssetsource": {emit: emitNothing},
	"~tsloadrule":  {emit: requireFullSync},

	"~patchdefinitions": {emit: func(c *call) { c.emitIndexes(c.priorDefinitions, c.ks.Definitions()) }},

	"~put":          {emit: emitStored},
	"~set":          {emit: renamedTo("MSET", 2, feed.Mergeable)},
	"~setex":        {emit: emitString},
	"~setrawstring": {emit: renamedTo("SET", 2, feed.Plain)},
	"~jsonset":      {emit: inModules(command.JSONModule.AsSet(), emitJSONSet)},
	"~del":          {emit: renamedTo("DEL", 1, feed.Mergeable)},
	"~rename":       {emit: renamedTo("RENAME", 2, feed.Plain)},
	"~move":         {emit: renamedTo("MOVE", 2, feed.Plain)},
	"~pfcount":      {emit: renamedTo("PFCOUNT", 1, feed.Plain)},
	"~flushdb":      {emit: rebuildingIndexes("FLUSHDB"), always: true},
	"~flushall":     {emit: rebuildingIndexes("FLUSHALL"), always: true},
	"~swapdb":       {emit: rebuildingIndexes("SWAPDB"), always: true},
	"~lpopfirst":    {emit: pop("RIGHT", "RPOP", "LPOP")},
	"~zpop":         {emit: pop(zset.MaxArg, "ZPOPMAX", "ZPOPMIN")},
	"~zmpop":        {emit: pop(zset.MaxArg, "ZPOPMAX", "ZPOPMIN")},
	"~lrotate":      {emit: func(c *call) { c.emit("LMOVE", c.args[1:4]...) }},

	// These steps build a large value incrementally. Sending the whole value after each one would take quadratic time.
	"~lextend":         {emit: func(c *call) { c.emit("RPUSH", argbuf.Packed(c.args[2]).Args()...) }},
	"~sextend":         {emit: extendSet},
	"~zextend":         {emit: extendSortedSet},
	"~importchunk":     {emit: afterImportChunk, always: true},
	"~putchunk":        {emit: afterStringChunk},
	"~putpinned":       {emit: afterStringChunk},
	"~sketchwrite":     {emit: afterSketchChunk},
	"~sketchoverwrite": {emit: afterSketchChunk},
	"~load":            {emit: afterLoad, always: true},
}

// renamedTo returns an emit function that propagates a command under another name, keeping its first n arguments.
func renamedTo(name string, n int, flag feed.Flag) func(*call) {
	return func(c *call) { c.Add(flag, c.key.DB, name, c.args[1:1+n]...) }
}

// inModules wraps the emit function for a command that only servers with the given modules know.
func inModules(modules command.ModuleSet, emit func(*call)) func(*call) {
	return func(c *call) {
		c.Require(feed.Requirement{Modules: modules})
		emit(c)
	}
}

func emitJSONSet(c *call) { c.Add(feed.Plain, c.key.DB, "JSON.MSET", c.args[1:]...) }

// verbatimSince returns the emit function for a command that only servers with the given RDB version know.
func verbatimSince(version int) func(*call) {
	return func(c *call) {
		c.RequireVersion(version)
		emitVerbatim(c)
	}
}

// bulkStrings returns the bulk strings in a reply.
func bulkStrings(b []byte) (values [][]byte) {
	for len(b) > 0 {
		var v reply.Value
		if v, b = reply.Parse(b); v.Kind == '$' {
			values = append(values, v.Bulk)
		}
	}
	return values
}

func setString(c *call) {
	if len(c.args) == 3 {
		emitVerbatim(c)
		return
	}
	options := str.SetOptionsForReplay(c.args[3:])
	replayable := hasKeyword(options, "KEEPTTL", "PXAT")
	if r := c.record(); r == 0 || c.ks.Expiry(r) != 0 && !replayable {
		emitString(c)
		return
	}
	c.emit("SET", slices.Insert(options, 0, c.args[2])...)
}

// emitString emits the key's string and expiry as a SET, or a DEL if the key no longer exists.
func emitString(c *call) {
	r := c.record()
	switch {
	case r == 0:
		c.emit(feed.DeleteCommand(c.lazy.ServerDel))
	case c.ks.Expiry(r) != 0:
		c.emit("SET", c.stringValue(r), []byte("PXAT"), formatInt(c.ks.Expiry(r)))
	default:
		c.emit("SET", c.stringValue(r))
	}
}

// stringValue returns the string in record r.
func (c *call) stringValue(r data.Ref) []byte {
	value := c.ks.Arena.Val(r)
	if c.ks.IsInt(r) {
		return formatInt(int64(binary.LittleEndian.Uint64(value)))
	}
	return value
}

// emitIncrement emits the result of INCREX. It uses KEEPTTL if the command has left the expiry alone.
func emitIncrement(c *call) {
	options := c.args[2:]
	setsExpiry := hasKeyword(options, "PERSIST", "EX", "PX", "EXAT", "PXAT") &&
		(c.priorExpiry == 0 || !hasKeyword(options, "ENX"))
	switch r := c.record(); {
	case r == 0:
		c.emit(feed.DeleteCommand(c.lazy.Expire))
	case setsExpiry:
		emitString(c)
	default:
		c.emit("SET", c.stringValue(r), []byte("KEEPTTL"))
	}
}

// hasKeyword reports whether args contains any of the keywords, which must be in upper case.
func hasKeyword(args [][]byte, keywords ...string) bool {
	return slices.ContainsFunc(keywords, func(k string) bool { return slices.ContainsFunc(args, isKeyword(k)) })
}

// emitPopped emits the removal of the members that SPOP has returned. If a count has taken all of them, it deletes the
// key instead of listing them.
func emitPopped(c *call) {
	if len(c.args) > 2 && c.record() == 0 {
		c.emit(feed.DeleteCommand(c.lazy.ServerDel))
		return
	}
	c.emit("SREM", bulkStrings(c.reply)...)
}

func emitExpiry(c *call) {
	switch r := c.record(); {
	case r == 0:
		c.emit(feed.DeleteCommand(c.lazy.Expire))
	case c.ks.Expiry(r) == 0:
		c.emit("PERSIST")
	case c.name == "GETEX":
		c.emit("PEXPIREAT", formatInt(c.ks.Expiry(r)))
	default:
		c.emit("PEXPIREAT", append([][]byte{formatInt(c.ks.Expiry(r))}, c.args[3:]...)...)
	}
}

// fieldExpiry is the requirement for the commands that change the expiry of a hash field.
var fieldExpiry = feed.Requirement{Redis: hash.FieldExpiryVersion, Valkey: codec.FirstValkey}

func emitPersistFields(c *call) {
	c.Require(fieldExpiry)
	emitVerbatim(c)
}

func emitFields(c *call) {
	h := hash.At(c.ks, &c.key, c.record())
	if h.Exists() && c.ks.HasExpiringFields(c.record()) {
		c.Require(fieldExpiry)
	}
	h.Propagate(c.name, c.args, c.emit)
}

// pop returns the emit function for a pop step. The step's arguments are a key, the end to pop from and an optional
// count. If the step pops from the given end, it is propagated as endCmd, and otherwise as otherCmd. With a count, the
// step's reply holds the key and an array of the popped elements.
func pop(end, endCmd, otherCmd string) func(*call) {
	return func(c *call) {
		name := otherCmd
		if isKeyword(end)(c.args[2]) {
			name = endCmd
		}
		if len(c.args) == 3 {
			c.emit(name)
			return
		}
		_, rest := reply.Parse(c.reply)
		_, rest = reply.Parse(rest)
		popped, _ := reply.Parse(rest)
		c.emit(name, formatInt(int64(popped.Len)))
	}
}

func extendSet(c *call) {
	var args [][]byte
	for members := set.Members(c.args[2]).Parse(); members.Remaining > 0; {
		member, _ := members.Next()
		args = append(args, member)
	}
	if len(args) > 0 {
		c.emit("SADD", args...)
	}
}

func extendSortedSet(c *call) {
	var args [][]byte
	for member, score := range zset.Entries(c.args[2]).All() {
		args = append(args, num.AppendDouble(nil, score), member)
	}
	if len(args) > 0 {
		c.emit("ZADD", args...)
	}
}

// afterImportChunk sends the key after the last ~importchunk step, which is the one with an event argument.
func afterImportChunk(c *call) {
	if len(c.args) > 3 {
		emitStored(c)
	}
}

// afterStringChunk sends the string after the chunk that ends at its size.
func afterStringChunk(c *call) {
	if size, to := c.args[2], c.args[6]; slices.Equal(size, to) {
		emitString(c)
	}
}

// afterSketchChunk sends the result of a merge once no bytes remain to be written.
func afterSketchChunk(c *call) {
	if remaining := c.args[4]; string(remaining) == "0" {
		emitWholeKey(c)
	}
}

// afterLoad emits the whole key after the last ~load step. Only the last step carries the RESTORE options.
func afterLoad(c *call) {
	if len(c.args) >= 5 {
		emitRestore(c, c.args[5:]...)
	}
}

func streamPropagator(c *call) *stream.Propagator {
	return &stream.Propagator{
		Stream: c.ks.Object(c.record()).(*stream.Stream), Key: c.key.Name, Changed: c.Parts,
		Emit:    func(name string, args ...[]byte) { c.Add(feed.Plain, c.key.DB, name, args...) },
		Require: c.RequireVersion,
	}
}

func emitDeliveries(c *call) { streamPropagator(c).Deliveries() }
