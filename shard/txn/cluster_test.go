package txn

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// testShards is the number of shards in a testCluster.
const testShards = 4

// testCatalog is the catalog state that one node has applied.
type testCatalog struct {
	lostBefore  [testShards]uint64
	canFailOver bool
	failedSaga  uint64
}

func (c *testCatalog) ShardCount() int             { return testShards }
func (c *testCatalog) LostBefore(shard int) uint64 { return c.lostBefore[shard] }
func (c *testCatalog) CanFailOver(int) bool        { return c.canFailOver }

func (c *testCatalog) CoordinatorFailed(saga uint64) bool { return saga == c.failedSaga }

// primary is a shard in one epoch, on a node of its own.
type primary struct {
	self        ShardEpoch
	catalog     testCatalog
	tables      *Tables
	home        *Home
	participant *Participant
	log         []byte   // all operations since the shard was last empty
	lastLogged  int      // the offset in log of the last operations
	applied     []string // the changes that have been committed since then
	former      *primary // the primary of the previous epoch, which keeps running
}

// replay rebuilds tables from logged operations as a replica does, and returns the changes that they commit.
func replay(ops []byte) (tables *Tables, applied []string, err error) {
	tables = &Tables{}
	err = tables.Apply(ops, func(changes []byte) error {
		applied = append(applied, string(changes))
		return nil
	})
	return tables, applied, err
}

// openPrimary opens a shard with the tables that result from log.
func openPrimary(self ShardEpoch, catalog testCatalog, log []byte) *primary {
	tables, applied, err := replay(log)
	if err != nil {
		panic(err)
	}
	p := &primary{self: self, catalog: catalog, tables: tables, log: slices.Clone(log), applied: applied}
	p.home, p.participant = NewHome(self, tables, &p.catalog, 1), NewParticipant(self, tables, &p.catalog)
	return p
}

// checkReplica returns an error unless both the log and a snapshot reproduce the primary's state.
func (p *primary) checkReplica() error {
	replica, applied, err := replay(p.log)
	if err != nil {
		return err
	}
	if !slices.Equal(applied, p.applied) {
		return fmt.Errorf("the replica has applied %q, but the primary %q", applied, p.applied)
	}
	restored, _, err := replay(p.tables.AppendSnapshot(nil))
	if err != nil {
		return err
	}
	for _, tables := range []*Tables{replica, restored} {
		if !equalTables(tables, p.tables) {
			return fmt.Errorf("a copy has %q, but the primary %q", formatTables(tables), formatTables(p.tables))
		}
	}
	return nil
}

// equalTables compares the fields directly, so that it does not depend on AppendSnapshot being correct.
func equalTables(a, b *Tables) bool {
	sameEntry := func(a, b preparedEntry) bool { return slices.Equal(a.encoded, b.encoded) }
	return a.swept == b.swept && slices.EqualFunc(a.prepared.entries, b.prepared.entries, sameEntry) &&
		maps.EqualFunc(a.done, b.done, slices.Equal) && maps.EqualFunc(a.committed, b.committed, slices.Equal)
}

// testCluster connects the state machines of several shards through a network that a transcript controls.
type testCluster struct {
	catalog  testCatalog // the latest state
	shards   [testShards]*primary
	sagas    []ID     // the transaction of each saga; saga IDs start at 1
	sent     [][]byte // all messages so far, encoded; message numbers start at 1
	inFlight []int    // the messages that have been neither delivered nor dropped
	staleLog []byte   // see the command fork
	output   []string
}

func newTestCluster() *testCluster {
	c := &testCluster{}
	for i := range c.shards {
		c.shards[i] = openPrimary(ShardEpoch{Shard: i, Epoch: 1}, c.catalog, nil)
	}
	return c
}

func (c *testCluster) printf(format string, args ...any) {
	c.output = append(c.output, fmt.Sprintf(format, args...))
}

// changesOf returns the changes that a transaction makes on every shard.
func changesOf(id ID) string { return "changes of " + id.String() }

// perform calls f, and then prints and carries out the actions that f has produced on p.
func (c *testCluster) perform(p *primary, prefix string, f func(out *Actions)) {
	var out Actions
	f(&out)
	prefix += formatShards([]ShardEpoch{p.self})
	if len(out.Log) > 0 {
		p.lastLogged, p.log = len(p.log), append(p.log, out.Log...)
		c.printf("%s logs, and now has %s", prefix, formatTables(p.tables))
	}
	for _, update := range out.Updates {
		id := c.sagas[update.Saga-1]
		if update.State == Committed {
			p.applied = append(p.applied, changesOf(id))
		}
		c.printf("%s finds %v %v", prefix, id, update.State)
	}
	for i := range out.Send {
		c.sent = append(c.sent, out.Send[i].Append(nil))
		c.inFlight = append(c.inFlight, len(c.sent))
		c.printf("%s sends #%d %s", prefix, len(c.sent), formatMessage(&out.Send[i]))
	}
}

// receive takes a message from the network. It may have been received or dropped before.
func (c *testCluster) receive(number int) (m Message) {
	c.inFlight = slices.DeleteFunc(c.inFlight, func(n int) bool { return n == number })
	if err := m.Parse(c.sent[number-1], testShards); err != nil {
		panic(err)
	}
	return m
}

// deliver delivers a message to the shards that it addresses, or to their former primaries if toFormer is set.
func (c *testCluster) deliver(number int, toFormer bool) {
	m := c.receive(number)
	receiver := func(shard int) *primary {
		if toFormer {
			return c.shards[shard].former
		}
		return c.shards[shard]
	}
	prefix := fmt.Sprintf("#%d: ", number)
	if m.Kind.ToHome() {
		p := receiver(m.Home.Shard)
		c.perform(p, prefix, func(out *Actions) { p.home.Step(&m, out) })
		return
	}
	for _, to := range m.Shards {
		p := receiver(to.Shard)
		c.perform(p, prefix, func(out *Actions) { p.participant.Step(&m, to.Epoch, out) })
	}
}

// reopen replaces a shard's primary with one that has the given log and the latest catalog state.
func (c *testCluster) reopen(shard int, log []byte) {
	former := c.shards[shard]
	p := openPrimary(ShardEpoch{Shard: shard, Epoch: former.self.Epoch + 1}, c.catalog, log)
	c.shards[shard], p.former = p, former
	c.printf("%s opens with %s", formatShards([]ShardEpoch{p.self}), formatTables(p.tables))
}

// formatShards formats each shard as shard@epoch, or without the epoch if that is 0.
func formatShards(shards []ShardEpoch) string {
	var names []string
	for _, s := range shards {
		names = append(names, strings.TrimSuffix(fmt.Sprintf("s%d@%d", s.Shard, s.Epoch), "@0"))
	}
	return strings.Join(names, ",")
}

func formatTables(t *Tables) string {
	var entries []string
	for _, id := range t.prepared.ids() {
		entries = append(entries, fmt.Sprintf("prepared %v", id))
	}
	for _, home := range slices.Sorted(maps.Keys(t.done)) {
		entries = append(entries, fmt.Sprintf("done %v", t.done[home]))
	}
	for _, id := range sortedIDs(t.committed) {
		entries = append(entries, fmt.Sprintf("committed %v for %s", id, formatShards(t.committed[id])))
	}
	if t.swept != 0 {
		entries = append(entries, fmt.Sprintf("swept %d", t.swept))
	}
	return "{" + strings.Join(entries, "; ") + "}"
}

func formatMessage(m *Message) string {
	from, to := formatShards([]ShardEpoch{m.Home}), formatShards(m.Shards)
	if m.Kind.ToHome() {
		to = from
	}
	s := fmt.Sprintf("%v to %s", m.Kind, to)
	switch m.Kind {
	case Commit, Ack:
		s += fmt.Sprintf(" txn=%v", m.Txn)
	case Status:
		s += fmt.Sprintf(" next=%v pending=%v committed=%v", m.Progress.Next, m.Progress.Pending, m.Progress.Committed)
	case Sweep:
		s += fmt.Sprintf(" lost-before=%d", m.LostBefore)
	case Report:
		var prepared []ID
		for _, v := range m.Prepared {
			prepared = append(prepared, v.ID)
		}
		s += fmt.Sprintf(" lost-before=%d prepared=%v done=%v", m.LostBefore, prepared, m.Done)
	}
	if m.Relay {
		s += " relayed"
	}
	return s
}
