package propagate

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/types/hash"
)

// call is a command that has just run.
type call struct {
	*feed.Shard
	ctx   *engine.Ctx
	ks    *keyspace.Keyspace
	name  string   // upper case, without the subcommand
	args  [][]byte // in a saga step, args[0] is arbitrary
	key   keyspace.Key
	reply []byte
	lazy  engine.LazyFree
	// priorExpiry is the key's expiry before the command, or 0 if it had none. See rule.needsPrior.
	priorExpiry int64
	existed     bool // The key existed before the command. See rule.needsPrior.

	priorDefinitions *keyspace.Definitions // the shard's table before the command
}

// rule determines which commands are emitted for a call that has changed data.
type rule struct {
	emit func(c *call)
	// detailed means that emit needs the lists of changed keys and stream parts; see feed.Touched.
	detailed bool
	// always means that emit is called even if nothing has changed.
	always bool
	// needsPrior means that emit reads call.priorExpiry or call.existed.
	needsPrior bool
	// handlesErrors means that emit is also called if the reply to a change contains errors.
	handlesErrors bool
}

// Handlers returns a copy of plain in which the handlers report their changes to the shard's feed. plain is indexed by
// the table's command IDs. The result must not be shared between shards.
func Handlers(table *command.Table, plain []engine.Handler) []engine.Handler {
	wrapped, scratch := slices.Clone(plain), &call{}
	for _, info := range table.All() {
		if run := plain[info.ID]; run != nil && info.Flags&command.ReadOnly == 0 {
			name, _, _ := strings.Cut(strings.ToUpper(info.FullName), "|")
			r := ruleOf(info)
			if modules := info.Module.AsSet(); modules != 0 {
				r.emit = inModules(modules, r.emit)
			}
			wrapped[info.ID] = func(ctx *engine.Ctx) {
				*scratch = call{
					Shard: ctx.Engine().Feed(), ks: ctx.KS, name: name, args: ctx.Args, key: ctx.Key,
					lazy: ctx.Cfg.LazyFree, ctx: ctx, priorDefinitions: ctx.KS.Definitions(),
				}
				scratch.run(ctx, run, &r)
				*scratch = call{}
			}
		}
	}
	return wrapped
}

func ruleOf(info *command.Info) rule {
	if r, ok := rules[info.FullName]; ok {
		return r
	}
	if info.Flags&command.Internal != 0 {
		return rule{emit: emitChangedKeys, detailed: true}
	}
	if version := versionWith(info.Since); version > rdb.Version {
		return rule{emit: verbatimSince(version)}
	}
	return rule{emit: emitVerbatim}
}

// versionWith returns the oldest RDB version whose readers all have the commands of a Redis release, such as "8.2.0".
func versionWith(release string) int {
	var major, minor int
	_, _ = fmt.Sscanf(release, "%d.%d", &major, &minor) // Every command's spec has a release.
	for i, first := range [][]int{{7, 0}, {7, 2}, {7, 4}, {8, 6}} {
		if slices.Compare([]int{major, minor}, first) <= 0 {
			return rdb.Version + i
		}
	}
	return rdb.Newest
}

// run executes the command and propagates its changes. If the command panics, its changes stay unpropagated, which
// breaks the feed.
func (c *call) run(ctx *engine.Ctx, run engine.Handler, r *rule) {
	c.CheckPropagated()
	c.Detailed = r.detailed
	if r.needsPrior && c.record() != 0 && !c.ks.IsExpired(&c.key) {
		c.existed, c.priorExpiry = true, c.ks.Expiry(c.record())
	}
	start, errs, changes := len(ctx.Out.Buf), ctx.Out.Errs, ctx.Engine().Changes
	run(ctx)
	// As in Redis, a write is propagated even if it leaves the value unchanged.
	isWrite := r.always || ctx.Engine().Changes > changes+c.Expired
	switch failed := ctx.Out.Errs > errs; {
	case ctx.Out.Exceeded(): // the reply is incomplete, and the saga will be rolled back
	case c.Count == 0 && (failed || !isWrite):
	case failed && !r.handlesErrors: // the command failed after a partial change
		c.Keys = append(c.Keys, c.key)
		emitChangedKeys(c)
	default:
		c.reply = ctx.Out.Buf[start:]
		r.emit(c)
	}
	c.MarkPropagated()
}

// emit adds a command on the call's key. args are the arguments after the key.
func (c *call) emit(name string, args ...[]byte) {
	c.Add(feed.Plain, c.key.DB, name, append([][]byte{c.key.Name}, args...)...)
}

// record returns the key's record, or 0 if the key no longer exists.
func (c *call) record() data.Ref { return c.ks.PeekIncludingExpired(&c.key) }

func emitVerbatim(c *call) { c.Add(feed.Plain, c.key.DB, c.name, c.args[1:]...) }

// emitChangedKeys emits the full value of each changed key.
func emitChangedKeys(c *call) {
	if c.Databases {
		c.Break(feed.ErrUnpropagated)
	}
	for _, c.key = range c.Keys {
		emitWholeKey(c)
	}
}

func emitWholeKey(c *call) { emitRestore(c, []byte("REPLACE")) }

// emitRestore emits the current value of the call's key as a RESTORE with the given options, or a DEL if the key no
// longer exists. It rebuilds a hash with expiring fields instead, because no payload suits both Redis and Valkey.
func emitRestore(c *call, options ...[]byte) {
	r := c.record()
	if r == 0 {
		c.emit(feed.DeleteCommand(c.lazy.ServerDel))
		return
	}
	if c.ks.HasExpiringFields(r) {
		emitExpiringHash(c, r)
		return
	}
	e := rdb.Encoder{NoCompression: c.series() == nil} // The last chunk of a series is padded with zeros.
	value, rest := e.Value(nil, c.ks, r)
	for hasMore := rest != nil; hasMore; {
		value, hasMore = e.More(value, rest, math.MaxInt32)
	}
	if e.Version() > rdb.Version {
		c.RequireVersion(e.Version())
	}
	if e.Modules() != 0 {
		c.Require(feed.Requirement{Modules: e.Modules()})
	}
	args := append([][]byte{formatInt(c.ks.Expiry(r)), rdb.AppendFooter(value)}, options...)
	if c.ks.Expiry(r) != 0 && !slices.ContainsFunc(options, isKeyword("ABSTTL")) {
		args = append(args, []byte("ABSTTL"))
	}
	c.emit("RESTORE", args...)
}

func emitExpiringHash(c *call, r data.Ref) {
	c.Require(fieldExpiry)
	c.emit("DEL")
	h := hash.At(c.ks, &c.key, r)
	h.Rebuild(c.emit)
	if c.ks.Expiry(r) != 0 {
		c.emit("PEXPIREAT", formatInt(c.ks.Expiry(r)))
	}
}

func formatInt(n int64) []byte { return num.AppendInt(nil, n) }

// isKeyword returns a function that matches keyword, ignoring case. keyword must be in upper case.
func isKeyword(keyword string) func([]byte) bool {
	return func(arg []byte) bool { return engine.IsKeyword(arg, keyword) }
}
