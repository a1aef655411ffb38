package stream

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/feed"
)

// Propagator rewrites the stream command that has just run for downstream Redis servers, which replicate from Troupe. A
// downstream server has its own clock and its own stream node sizes, so IDs, times and trim lengths must be made
// explicit. The result uses the commands of Redis 7.0 wherever they can express the change.
type Propagator struct {
	Stream  *Stream
	Key     []byte
	Changed []feed.Part // the parts that the command has changed
	Emit    func(name string, args ...[]byte)
	// Require declares that only a server that reads the given RDB version can apply the change.
	Require func(version int)
}

// trimArgs returns the options that trim a stream to exactly its current length.
func (p *Propagator) trimArgs() [][]byte {
	return [][]byte{[]byte("MAXLEN"), []byte("="), num.AppendInt(nil, int64(p.Stream.entries.n))}
}

// Add propagates an XADD. args are its arguments after the key.
func (p *Propagator) Add(args [][]byte) {
	isEntry := func(c feed.Part) bool { return c.Name[0] == partEntry }
	if !slices.ContainsFunc(p.Changed, isEntry) { // the entry was a duplicate
		return
	}
	fields, trims, policy := splitAddArgs(args)
	add, id := [][]byte{p.Key}, p.Stream.last.Append(nil)
	producer, record := p.addedRecord()
	if trims && policy <= keepReferences && record == nil {
		add, trims = append(add, p.trimArgs()...), false
	}
	p.Emit("XADD", append(append(add, id), fields...)...)
	if record != nil {
		// This is a separate command, so that the entry is added even if the server still remembers the ID.
		p.Require(DedupVersion)
		p.Emit("XIDMPRECORD", p.Key, producer, []byte(record.iid), id)
	}
	if trims {
		p.Trim()
	}
}

// addedRecord returns the idempotent ID that an XADD has recorded and its producer, or nil.
func (p *Propagator) addedRecord() (producer []byte, record *iidRecord) {
	for _, c := range p.Changed {
		if changed, _ := parsePart(c.Name); changed.kind == partRecord {
			if record = p.Stream.producers.find(changed.producer).record(changed.number); record != nil {
				return changed.producer, record
			}
		}
	}
	return nil, nil
}

// splitAddArgs returns the fields and values among the valid arguments of an XADD, and whether and how it trims.
func splitAddArgs(args [][]byte) (fields [][]byte, trims bool, policy referencePolicy) {
	for {
		switch arg := args[0]; {
		case engine.IsKeyword(arg, "NOMKSTREAM"), policy.parse(arg):
			args = args[1:]
		case engine.IsKeyword(arg, "LIMIT"), engine.IsKeyword(arg, "IDMPAUTO"):
			args = args[2:]
		case engine.IsKeyword(arg, "IDMP"):
			args = args[3:]
		case engine.IsKeyword(arg, "MAXLEN"), engine.IsKeyword(arg, "MINID"):
			if sign := string(args[1]); sign == "~" || sign == "=" {
				args = args[1:]
			}
			trims, args = true, args[2:]
		default:
			return args[1:], trims, policy
		}
	}
}

// Trim propagates the trimming by an XTRIM or XADD. With ACKED, that may have removed entries after the first.
func (p *Propagator) Trim() {
	first := maxID
	if p.Stream.entries.n > 0 {
		first = p.Stream.entries.edgeID(false)
	}
	if p.removalsAfter(first) {
		p.resetMaxDeleted()
	}
	p.Emit("XTRIM", append([][]byte{p.Key}, p.trimArgs()...)...)
}

// resetMaxDeleted undoes the effect of XDEL on max-deleted-entry-id, which trimming does not change. XSETID ignores the
// value 0-0, so the smallest possible ID of an entry takes its place.
func (p *Propagator) resetMaxDeleted() {
	deleted := cmp.Or(p.Stream.deleted, ID{Seq: 1})
	p.Emit("XSETID", p.Key, p.Stream.last.Append(nil), []byte("MAXDELETEDID"), deleted.Append(nil))
}

// Delete propagates an XDELEX or XACKDEL.
func (p *Propagator) Delete() { p.removalsAfter(ID{}) }

// removalsAfter propagates the removal of pending entries, and of the entries whose IDs are greater than first. It
// reports whether there were any such entries.
func (p *Propagator) removalsAfter(first ID) (deleted bool) {
	for _, c := range p.Changed {
		changed, _ := parsePart(c.Name)
		switch {
		case changed.kind == partGroup:
			p.Emit("XACK", p.Key, changed.group, changed.id.Append(nil))
		case changed.kind == partEntry && !c.New && changed.id.Compare(first) > 0:
			p.Emit("XDEL", p.Key, changed.id.Append(nil))
			deleted = true
		}
	}
	return deleted
}

// Deliveries propagates a read or a claim by one consumer.
func (p *Propagator) Deliveries() {
	for _, c := range p.Changed {
		changed, _ := parsePart(c.Name)
		switch g := p.Stream.groups.find(changed.group); {
		case changed.subkind == groupState:
			p.Emit("XGROUP", []byte("SETID"), p.Key, changed.group, g.lastDelivered.Append(nil), []byte("ENTRIESREAD"),
				num.AppendInt(nil, g.entriesRead))
		case changed.subkind == groupConsumer:
			if c.New && !slices.ContainsFunc(p.Changed, p.isDelivery) { // otherwise XCLAIM creates the consumer
				p.Emit("XGROUP", []byte("CREATECONSUMER"), p.Key, changed.group, changed.consumer)
			}
		case g.pending.get(changed.id) == nil:
			p.Emit("XACK", p.Key, changed.group, changed.id.Append(nil))
		default:
			d := g.pending.get(changed.id)
			p.Emit("XCLAIM", p.Key, changed.group, []byte(g.owner(d)), []byte("0"), changed.id.Append(nil),
				[]byte("TIME"), num.AppendInt(nil, d.time), []byte("RETRYCOUNT"), num.AppendInt(nil, d.count),
				[]byte("FORCE"), []byte("JUSTID"), []byte("LASTID"), g.lastDelivered.Append(nil))
		}
	}
}

// isDelivery reports whether a changed part is an entry that is now pending.
func (p *Propagator) isDelivery(c feed.Part) bool {
	changed, _ := parsePart(c.Name)
	return changed.subkind != groupState && changed.subkind != groupConsumer &&
		p.Stream.groups.find(changed.group).pending.get(changed.id) != nil
}
