package search

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// model changes a shard at random, and compares searches with what ordinary commands have read when they began.
type model struct {
	*fixture
	rand *rand.Rand
	held []heldQuery
	// restarts counts the events after which a search may have to start again.
	restarts, compared int
}

type heldQuery struct {
	*query
	want     []string
	restarts int
}

const modelKeys = 40

func TestSearchesSeeTheirSnapshots(t *testing.T) {
	compared := 0
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &model{fixture: newFixture(t), rand: rand.New(rand.NewPCG(seed, 0))}
			for i := range smallSourceKeys * int(seed%2) { // With these keys, backfills overlap with branches.
				m.DoArgs("set", fmt.Sprint("other:", i), "1")
			}
			for range 2000 {
				m.step()
			}
			for len(m.held) > 0 {
				m.finishOne()
			}
			m.checkNothingRemains()
			compared += m.compared
		})
	}
	if compared < 500 {
		t.Errorf("only %d searches were compared", compared)
	}
}

func (m *model) step() {
	switch n := m.rand.IntN(200); {
	case n < 130:
		m.DoArgs(m.randomWrite()...)
	case n < 150:
		m.runBranch()
	case n < 165:
		m.tick()
	case n < 180:
		index := m.randomIndex()
		want := m.read(index)
		m.held = append(m.held, heldQuery{m.begin(index), want, m.restarts})
	case n < 198:
		m.finishOne()
	case n < 199:
		m.DoArgs(m.randomReplacement()...)
	default:
		m.restarts++
		m.Engine.Close()
		m.Engine.Adopt(m.Engine.DetachKeyspace(), topology.Base{}, m.Now)
		m.open()
	}
}

func (m *model) tick() {
	if slices.ContainsFunc(m.node.Indexes(), func(x IndexStatus) bool { return x.Backfills > 0 }) {
		m.restarts++ // See TestBackfillMeetsUncommittedChange.
	}
	m.Now += 10
	m.Engine.Tick(m.Now)
	m.Engine.FlushEffects()
	m.node.Tick()
}

func (m *model) randomIndex() string { return []string{"hash", "json"}[m.rand.IntN(2)] }

func (m *model) randomWrite() []string {
	writes := []string{
		"hset K n N x X", "hset K n N x X", "hset K n N x X pad P", "hset K x X", "hset K n text", "hincrby K n 1",
		"hdel K n", "hpexpire K 25 FIELDS 1 n", "hpexpire K 25 FIELDS 1 x", "hpersist K FIELDS 1 n",
		`json.set K $ {"n":N,"x":X}`, `json.set K $ {"n":N,"x":X,"pad":"P"}`, "json.set K $.x X",
		"json.numincrby K $.n 1", "json.del K $.n", `json.merge K $ {"n":N,"x":X,"pad":null}`,
		"pexpire K 25", "persist K", "pexpire K -1", "pexpire K -1", "set K text px 10",
	}
	values := strings.NewReplacer("K", fmt.Sprint("doc:", m.rand.IntN(modelKeys)), "N", fmt.Sprint(m.rand.IntN(7)),
		"X", fmt.Sprint(m.rand.IntN(1000)), "P", strings.Repeat("p", 100))
	return strings.Fields(values.Replace(writes[m.rand.IntN(len(writes))]))
}

// randomReplacement returns a command that replaces all keys or all indexes.
func (m *model) randomReplacement() []string {
	m.restarts++
	if m.rand.IntN(2) == 0 {
		return m.defineCommand()
	}
	return []string{"~swapdb", "0", "1"}
}

func (m *model) runBranch() {
	if m.rand.IntN(8) == 0 {
		m.DoArgs(m.randomReplacement()...)
	}
	b := m.newBranch()
	for range 1 + m.rand.IntN(8) {
		switch n := m.rand.IntN(100); {
		case n < 15:
			b.run("~del", fmt.Sprint("doc:", m.rand.IntN(modelKeys)))
		case n < 70:
			b.run(m.randomWrite()...)
		case n < 80:
			m.finishOne()
		case n < 95:
			m.tick()
		case n < 97:
			b.run(m.randomReplacement()...)
		default:
			m.searchWithin(b)
		}
	}
	b.end([]engine.TaskKind{engine.TaskCommit, engine.TaskAbort}[m.rand.IntN(2)])
}

func (m *model) searchWithin(b *branch) {
	m.restarts++
	b.run("~exposechanges")
	for m.Engine.KS.IndexSource.Backfill() {
	}
	index := m.randomIndex()
	q := m.newQuery(index, true)
	if err := q.Begin(); err != nil {
		m.t.Fatal(err)
	}
	m.expect(q, m.read(index)...)
}

func (m *model) finishOne() {
	if len(m.held) == 0 {
		return
	}
	i := m.rand.IntN(len(m.held))
	q := m.held[i]
	m.held = slices.Delete(m.held, i, i+1)
	switch got, err := q.finish(q.Version()); {
	case q.restarts != m.restarts && (errors.Is(err, ErrOutdated) || errors.Is(err, ErrNotReady)):
	case err != nil || !slices.Equal(got, q.want):
		m.t.Fatalf("the search found %q with error %v, want %q", got, err, q.want)
	default:
		m.compared++
	}
}

// read returns what query.finish should return now. It ignores locks, and removes nothing that has expired.
func (m *model) read(index string) (rows []string) {
	m.Engine.KS.Paused = true
	defer func() { m.Engine.KS.Paused = false }()
	for i := range modelKeys {
		key := fmt.Sprint("doc:", i)
		if n, err := strconv.Atoi(m.field(index, key, "n")); err == nil && n < 5 {
			rows = append(rows, strings.TrimSpace(fmt.Sprint(key, " ", n, " ", m.field(index, key, "x"))))
		}
	}
	slices.Sort(rows)
	return rows
}

func (m *model) field(index, key, name string) string {
	out := reply.Writer{Proto: reply.RESP2}
	m.Engine.Step(&engine.Request{
		Cmd: m.Table.Find(map[string]string{"hash": "hget", "json": "json.get"}[index]), Key: 1, Now: m.Now,
		Args: [][]byte{nil, []byte(key), []byte(name)}, Slot: m.Engine.KS.SlotOf([]byte(key)), Out: &out,
	}, nil)
	if v, _ := reply.Parse(out.Buf); v.Kind == '$' {
		return string(v.Bulk)
	}
	return ""
}

// checkNothingRemains deletes all keys, and checks that the node then holds nothing for them.
func (m *model) checkNothingRemains() {
	for i := range modelKeys {
		m.DoArgs("pexpire", fmt.Sprint("doc:", i), "-1")
	}
	m.tick()
	for _, p := range m.Engine.KS.IndexSource.(*source).parts {
		for p.index.maintain(nil) {
		}
		p.index.mu.RLock()
		entries := p.index.entries.Size().Entries
		if entries != 0 || p.bytes.Load() != 0 || p.index.current.length != 0 {
			m.t.Errorf("%s has %d entries and %d bytes", p.index.def.Name, entries, p.bytes.Load())
		}
		p.index.mu.RUnlock()
	}
	if n := m.node; n.savedBytes.Load() != 0 || n.pins.Len()+n.writers.Len() > 0 || len(n.indexes) != 2 {
		m.t.Errorf("the node has %d saved bytes, %d pins, %d writers and %d indexes",
			n.savedBytes.Load(), n.pins.Len(), n.writers.Len(), len(n.indexes))
	}
}
