package sim

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/shard/engine"
)

// In worlds with two versions a cluster is founded by processes of an older one. Most that are started later are of this one, and some are old
// again. An old process is this version's code too. It only says that it is of an older catalog.Level, and that it lacks some commands. So what is
// checked is how this version behaves towards an older one.

// newer are the commands that old processes lack. Transactions, scripts and programs have steps with them.
var newer = []string{"decrby", "sadd"}

// upgrades is how often a process that is started later is of this version.
const upgrades = 0.8

// version is that of a process.
type version struct {
	level    uint32
	commands string // as in directory.Abilities
}

// someVersion returns the version of a process that starts.
func someVersion(n *node) version {
	w := n.w
	if w.o.Faults.OldLevel == 0 {
		return version{level: catalog.Level}
	}
	known := []byte(w.o.Setup.table.Numbers())
	if n.incarnations > 1 && (w.calm || w.rng.Float64() < upgrades) {
		return version{catalog.Level, string(known)}
	}
	for _, name := range newer {
		number := w.o.Setup.find(name).Number
		known[number/8] &^= 1 << (number % 8)
	}
	return version{w.o.Faults.OldLevel, string(known)}
}

// joinOf returns the entry by which a process joins.
func joinOf(p *process, at int64) *catalog.Entry {
	e := catalog.NewJoin(describe(p), nil, at)
	e.GetJoin().GetMember().Level = p.version.level
	return e
}

// checkKnown checks that a process knows the commands of an order that it gets from one of this version.
func checkKnown(p, from *process, o *engine.Order) {
	if p.version.level == catalog.Level || from.version.level < catalog.Level {
		return
	}
	for i := range o.Work {
		for _, s := range o.Work[i].Steps {
			if s.Cmd != nil && slices.Contains(newer, s.Cmd.FullName) {
				p.w.fail("node %d is of an older version, and is told to run %s", p.number, s.Cmd.FullName)
			}
		}
	}
}

// checkLevel checks that the process of each member can carry out all that the catalog allows.
func checkLevel(w *World) {
	d := &w.arbiter.d
	for _, m := range d.Members {
		if p := w.arbiter.run[m.Process]; p != nil && p.version.level < d.Level {
			w.fail("the catalog is at level %d, and node %d knows %d", d.Level, m.Number, p.version.level)
		}
	}
}

// raised tells whether the catalog allows all that the processes of all nodes know.
func raised(w *World) bool {
	return w.arbiter.d.Level == catalog.Level || slices.ContainsFunc(w.nodes[1:], func(n *node) bool { return n.p == nil || n.p.version.level < catalog.Level })
}
