package propagate

import (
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
)

// call is a command that has just run.
type call struct {
	*feed.Shard
	ks    *keyspace.Keyspace
	name  string   // without that of a subcommand
	args  [][]byte // steps have anything as the first
	key   keyspace.Key
	reply []byte
}

// rule adds the commands for a call that has changed something.
type rule struct {
	emit func(c *call)
	// detailed tells that it needs to know which keys and parts have changed.
	detailed bool
	// always tells that it is called even if nothing has changed.
	always bool
}

// Handlers returns handlers that run the plain ones, which are by the table's IDs, and report to their shard's feed. They are
// for one shard.
func Handlers(table *command.Table, plain []engine.Handler) []engine.Handler {
	wrapped, scratch := slices.Clone(plain), &call{}
	for _, info := range table.All() {
		if run := plain[info.ID]; run != nil && info.Flags&command.ReadOnly == 0 {
			name, _, _ := strings.Cut(strings.ToUpper(info.FullName), "|")
			r := ruleOf(info)
			wrapped[info.ID] = func(ctx *engine.Ctx) {
				*scratch = call{Shard: ctx.Engine().Feed(), ks: ctx.KS, name: name, args: ctx.Args, key: ctx.Key}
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
		return rule{emit: changedKeys, detailed: true}
	}
	return rule{emit: verbatim}
}

// run runs the command. If that panics its changes stay untold, which breaks the feed.
func (c *call) run(ctx *engine.Ctx, run engine.Handler, r *rule) {
	c.CheckPropagated()
	c.Detailed = r.detailed
	from, errs, changes := len(ctx.Out.Buf), ctx.Out.Errs, ctx.Engine().Changes
	run(ctx)
	counts := r.always || ctx.Engine().Changes > changes+c.Expired // Redis also propagates a write of what was there
	switch failed := ctx.Out.Errs > errs; {
	case ctx.Out.Exceeded(): // the reply is incomplete, and its saga will be undone
	case c.Count == 0 && (failed || !counts):
	case failed: // half done
		c.Keys = append(c.Keys, c.key)
		changedKeys(c)
	default:
		c.reply = ctx.Out.Buf[from:]
		r.emit(c)
	}
	c.MarkPropagated()
}

// on adds a command on the call's key, with the arguments that follow the key.
func (c *call) emit(name string, args ...[]byte) {
	c.Add(feed.Plain, c.key.DB, name, append([][]byte{c.key.Name}, args...)...)
}

// record returns the key's record, 0 if it is gone.
func (c *call) record() data.Ref { return c.ks.PeekIncludingExpired(&c.key) }

func verbatim(c *call) { c.Add(feed.Plain, c.key.DB, c.name, c.args[1:]...) }

// changedKeys sends each changed key whole.
func changedKeys(c *call) {
	if c.Databases {
		c.Break(feed.ErrUnpropagated)
	}
	for _, c.key = range c.Keys {
		wholeKey(c)
	}
}

func wholeKey(c *call) { restore(c, []byte("REPLACE")) }

// restore sends the call's key as it is now, by RESTORE with these options.
func restore(c *call, options ...[]byte) {
	r := c.record()
	if r == 0 {
		c.emit("DEL")
		return
	}
	e := rdb.Encoder{NoCompression: true}
	value, rest := e.Value(nil, c.ks, r)
	for more := rest != nil; more; {
		value, more = e.More(value, rest, math.MaxInt32)
	}
	args := append([][]byte{integer(c.ks.Expiry(r)), rdb.AppendFooter(value)}, options...)
	if c.ks.Expiry(r) != 0 && !slices.ContainsFunc(options, isKeyword("ABSTTL")) {
		args = append(args, []byte("ABSTTL"))
	}
	c.emit("RESTORE", args...)
}

func integer(n int64) []byte { return num.AppendInt(nil, n) }

// is returns a test for a word, which is given in upper case.
func isKeyword(keyword string) func([]byte) bool {
	return func(arg []byte) bool { return engine.IsKeyword(arg, keyword) }
}
