package shard_test

import (
	"fmt"
	"hash/fnv"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/ledger"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/shadow"
	"github.com/troupedb/troupe/shard/slot"
)

// shardFixture runs random commands on a source engine, and can move its shard to a target engine.
type shardFixture struct {
	t          testing.TB
	source     *enginetest.Harness
	shadow     *shadow.Shadow // shadow of the source
	target     *enginetest.Harness
	rand       *rng.Rand
	liveSagas  []*liveSaga
	lastSagaID engine.SagaID
	exportDone bool
	chunks     [][]byte
	move       uint64
	generator  func() []string // if not nil, replaces the default command generator
	skew       int64           // offset of the target's clock, in milliseconds
}

type liveSaga struct {
	id  engine.SagaID
	ran bool
}

func newShardFixture(t testing.TB, seed uint64, options ...func(*engine.Options)) *shardFixture {
	m := &shardFixture{t: t, rand: rng.New(seed), lastSagaID: 100}
	m.shadow = shadow.New(shard.Makers(), func(diff string) { t.Error(diff) })
	options = append(options, func(o *engine.Options) { o.Shadow = m.shadow })
	m.source = enginetest.New(t, shard.Commands(), options...)
	m.source.Engine.SetCoordinators(0, enginetest.Coordinators{})
	m.target = enginetest.New(t, shard.Commands())
	m.target.Engine = engine.New(engine.Options{
		Slots: slot.Count, Seed: 99, Handlers: engine.Handlers(m.target.Table, shard.Commands()),
		Effects: noEffects{}, Config: m.target.Config, Clock: func() int64 { return m.target.Now },
	})
	m.target.Engine.SetCoordinators(0, enginetest.Coordinators{})
	m.target.Engine.Close()
	for _, h := range []*enginetest.Harness{m.source, m.target} {
		h.Config.Notify = 0
	}
	m.setEncodingLimits(8, 64)
	return m
}

// setEncodingLimits sets the number and size of elements up to which values use their small encodings.
func (m *shardFixture) setEncodingLimits(entries, value int) {
	for _, h := range []*enginetest.Harness{m.source, m.target} {
		h.Config.HashMaxEntries, h.Config.ZSetMaxEntries, h.Config.SetMaxIntset = entries, entries, entries
		h.Config.HashMaxValue, h.Config.ZSetMaxValue = value, value
	}
}

type noEffects struct{}

func (noEffects) Notify(engine.Event) {}

func (m *shardFixture) begin() {
	m.move = 7
	m.source.Engine.BeginExport(7)
	m.target.Engine.BeginImport(7, shard.Makers())
}

// transferChunk transfers the next chunk, if one is available, and reports whether it did.
func (m *shardFixture) transferChunk(size int) bool {
	m.t.Helper()
	chunk, done := m.source.Engine.ExportChunk(m.move, size)
	m.exportDone = done
	if chunk == nil {
		return false
	}
	m.chunks = append(m.chunks, chunk)
	if err := m.target.Engine.ImportChunk(chunk); err != nil {
		m.t.Fatal(err)
	}
	return true
}

// finish seals the source, ends all sagas, transfers the remaining chunks and opens the target.
func (m *shardFixture) finish() {
	m.t.Helper()
	m.source.Engine.Seal()
	for len(m.liveSagas) > 0 {
		m.endSaga(0)
	}
	for !m.exportDone {
		if !m.transferChunk(64<<10) && !m.exportDone {
			m.t.Fatalf("the export is stuck after the seal: %+v", m.source.Engine.ExportProgress())
		}
	}
	m.shadow.Compare()
	m.target.Now = m.source.Now + m.skew
	if err := m.target.Engine.EndImport(m.target.Now); err != nil {
		m.t.Fatal(err)
	}
	m.target.Engine.Open(2)
}

func TestMoveOfAllTypes(t *testing.T) {
	slowtest.Skip(t)
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			m := newShardFixture(t, seed)
			if seed%4 == 0 { // large values in the small encodings
				m.setEncodingLimits(100_000, 64<<10)
			}
			for range 60 {
				m.randomChange()
			}
			m.begin()
			size := 200 << m.rand.Intn(9)
			for range 300 {
				m.randomChange()
				for range m.rand.Intn(3) {
					m.transferChunk(size)
				}
			}
			m.finish()
			want := m.reopenSource()
			if got := dump(m.target); got != want {
				t.Fatalf("only on the target:\n%s\nonly on the source:\n%s", diff(got, want), diff(want, got))
			}
		})
	}
}

// reopenSource unseals the source and returns a dump of its data.
func (m *shardFixture) reopenSource() string {
	m.source.Engine.Unseal()
	return dump(m.source)
}

func (m *shardFixture) pick(choices ...string) string { return choices[m.rand.Intn(len(choices))] }

func (m *shardFixture) randomKey() string {
	if m.rand.Intn(60) == 0 {
		return strings.Repeat("k", 100_000+m.rand.Intn(2))
	}
	return fmt.Sprint("k", m.rand.Intn(24))
}

// randomText returns a random string that is usually short, but sometimes too long to be sent in one piece.
func (m *shardFixture) randomText() string {
	switch m.rand.Intn(40) {
	case 0:
		return strings.Repeat(m.pick("x", "y"), 100_000)
	case 1, 2, 3:
		return strings.Repeat(m.pick("p", "q"), 1+m.rand.Intn(9000))
	case 4, 5, 6, 7, 8:
		return fmt.Sprint(m.rand.Intn(2000) - 1000)
	}
	return fmt.Sprint("v", m.rand.Intn(1000))
}

// randomCommand returns a random command on one key.
func (m *shardFixture) randomCommand() []string {
	if m.generator != nil {
		return m.generator()
	}
	k := m.randomKey()
	switch m.rand.Intn(26) {
	case 22, 23, 24, 25:
		return m.streamCommand("x" + k)
	case 0, 1:
		return []string{"SET", "s" + k, m.randomText()}
	case 2:
		return []string{"SET", "s" + k, m.randomText(), "PX", fmt.Sprint(1 + m.rand.Intn(3000))}
	case 3:
		return []string{"APPEND", "s" + k, m.randomText()}
	case 4:
		return []string{"SETRANGE", "s" + k, fmt.Sprint(m.rand.Intn(150_000)), m.randomText()}
	case 5:
		return []string{"INCR", "n" + k}
	case 6, 7, 8:
		return m.multiElementCommand("HSET", "h"+k, 2, m.randomText)
	case 9:
		return m.multiElementCommand("HDEL", "h"+k, 1, m.randomText)
	case 10, 11:
		return m.multiElementCommand(m.pick("SADD", "SADD", "SREM"), "t"+k, 1, m.randomText)
	case 12:
		return []string{"SPOP", "t" + k}
	case 13, 14:
		return m.multiElementCommand("ZADD", "z"+k, 2, m.randomText)
	case 15:
		return m.multiElementCommand("ZREM", "z"+k, 1, m.randomText)
	case 16:
		return []string{"ZREMRANGEBYRANK", "z" + k, "0", fmt.Sprint(m.rand.Intn(20))}
	case 17, 18:
		return m.multiElementCommand(m.pick("RPUSH", "LPUSH"), "l"+k, 1, m.randomText)
	case 19:
		return m.listEdit("l" + k)
	case 20:
		return []string{"PEXPIRE", m.pick("s", "h", "t", "z", "l") + k, fmt.Sprint(m.rand.Intn(5000))}
	}
	return []string{m.pick("~del", "PERSIST", "~touch"), m.pick("s", "h", "t", "z", "l", "n") + k}
}

// streamCommand returns a random command on a stream.
func (m *shardFixture) streamCommand(key string) []string {
	consumer, n := m.pick("a", "b", "c"), fmt.Sprint(m.rand.Intn(40))
	switch m.rand.Intn(8) {
	case 0:
		return []string{"XTRIM", key, "MAXLEN", n}
	case 1:
		return []string{"XGROUP", "CREATE", key, m.pick("g", "h"), m.pick("0", "$"), "MKSTREAM"}
	case 2:
		return []string{"~xreadgroup", key, ">", n, m.pick("g", "h"), consumer}
	case 3:
		return []string{"XAUTOCLAIM", key, "g", consumer, "0", "0", "COUNT", "5"}
	case 4:
		return []string{"XGROUP", "DELCONSUMER", key, "g", consumer}
	}
	return []string{"XADD", key, "MAXLEN", "300", "*", m.pick("f", "e"), m.randomText()}
}

// multiElementCommand returns a command with several elements, occasionally enough to make the value large.
func (m *shardFixture) multiElementCommand(name, key string, width int, text func() string) []string {
	line := []string{name, key}
	n := 1 + m.rand.Intn(4)
	if m.rand.Intn(6) == 0 {
		n = 1500
	}
	for range n {
		element := fmt.Sprint("e", m.rand.Intn(5000))
		if m.rand.Intn(100) == 0 {
			element = strings.Repeat(m.pick("E", "F"), 40_000)
		}
		if name == "RPUSH" || name == "LPUSH" || name == "SADD" && m.rand.Intn(2) == 0 {
			element = text()
		}
		switch {
		case name == "ZADD":
			line = append(line, fmt.Sprint(m.rand.Intn(100)), element)
		case width == 2 && n < 100:
			line = append(line, element, text())
		case width == 2:
			line = append(line, element, fmt.Sprint("value ", m.rand.Intn(100)))
		default:
			line = append(line, element)
		}
		if n > 100 && (name == "RPUSH" || name == "LPUSH" || name == "SADD") {
			line[len(line)-1] = fmt.Sprint("element number ", m.rand.Intn(3000))
		}
	}
	return line
}

func (m *shardFixture) listEdit(key string) []string {
	i := fmt.Sprint(m.rand.Intn(40) - 20)
	switch m.rand.Intn(6) {
	case 0:
		return []string{"LSET", key, i, m.randomText()}
	case 1:
		return []string{
			"LINSERT", key, m.pick("BEFORE", "AFTER"), fmt.Sprint("element number ", m.rand.Intn(3000)), m.randomText(),
		}
	case 2:
		return []string{"LREM", key, fmt.Sprint(m.rand.Intn(5) - 2), fmt.Sprint("element number ", m.rand.Intn(3000))}
	case 3:
		return []string{"LTRIM", key, fmt.Sprint(m.rand.Intn(5)), fmt.Sprint(-1 - m.rand.Intn(5))}
	}
	return []string{m.pick("LPOP", "RPOP"), key, fmt.Sprint(1 + m.rand.Intn(30))}
}

// randomChange makes a random change to the source.
func (m *shardFixture) randomChange() {
	h := m.source
	h.DB = m.rand.Intn(3)
	switch n := m.rand.Intn(100); {
	case n < 70:
		m.do(m.randomCommand())
	case n < 80:
		m.runInlineTxn()
	case n < 87:
		m.beginSaga()
	case n < 93:
		if len(m.liveSagas) > 0 {
			m.endSaga(m.rand.Intn(len(m.liveSagas)))
		}
	case n < 94:
		m.do([]string{m.pick("~flushdb", "~flushdb", "~flushall")})
	case n < 95:
		m.do([]string{"~swapdb", fmt.Sprint(m.rand.Intn(3)), fmt.Sprint(m.rand.Intn(3))})
	case n < 97:
		if !h.Engine.AnyLocked() {
			m.do(m.renameCommand("s", "h", "l"))
		}
	default:
		h.Now += int64(m.rand.Intn(300))
		h.Engine.Tick(h.Now)
	}
}

// renameCommand returns a command that renames one key to another. The caller must have exclusive access to both keys.
func (m *shardFixture) renameCommand(kinds ...string) []string {
	for {
		if from, to := m.pick(kinds...)+m.randomKey(), m.pick(kinds...)+m.randomKey(); from != to {
			return []string{"~rename", from, to}
		}
	}
}

// do runs a command, unless it would have to wait for a lock.
func (m *shardFixture) do(line []string) {
	r := m.request(line)
	m.source.Engine.Handle(&r)
}

func (m *shardFixture) request(line []string) engine.Request {
	info, args, key := m.resolve(line)
	r := engine.Request{Cmd: info, DB: m.source.DB, Key: key, Args: args, Out: new(reply.Writer), Now: m.source.Now}
	if key > 0 {
		r.Slot = slot.Of(args[key])
	}
	return r
}

func (m *shardFixture) resolve(line []string) (*command.Info, [][]byte, int) {
	var args [][]byte
	for _, w := range line {
		args = append(args, []byte(w))
	}
	info := m.source.Table.Internal(line[0])
	if info == nil {
		var errReply any
		if info, errReply = m.source.Table.Resolve(args); info == nil {
			m.t.Fatal(line[:2], errReply)
		}
	}
	return info, args, info.KeyPos
}

// runInlineTxn runs a few commands the way an inline transaction does, and then commits or rolls them back.
func (m *shardFixture) runInlineTxn() {
	if m.source.Engine.AnyLocked() {
		return
	}
	var j keyspace.Journal
	for range 1 + m.rand.Intn(4) {
		line := m.randomCommand()
		switch m.rand.Intn(12) {
		case 0:
			line = []string{"~flushdb"}
		case 1:
			line = []string{"~swapdb", "0", fmt.Sprint(m.rand.Intn(3))}
		case 2:
			line = m.renameCommand("h")
		}
		r := m.request(line)
		m.source.Engine.Step(&r, &j)
	}
	if m.rand.Intn(2) == 0 {
		m.source.Engine.KS.Rollback(&j)
	} else {
		m.source.Engine.KS.Commit(&j)
	}
	m.source.Engine.FlushEffects()
}

func (m *shardFixture) beginSaga() {
	if len(m.liveSagas) > 2 {
		return
	}
	m.lastSagaID++
	s := &liveSaga{id: m.lastSagaID}
	t := &engine.Task{Saga: s.id, Attempt: 1, First: true, Proto: 2, Now: m.source.Now, Done: func(t *engine.Task) {
		s.ran = t.Result == engine.Ran
	}}
	for range 1 + m.rand.Intn(3) {
		line := m.randomCommand()
		if m.rand.Intn(10) == 0 {
			line = []string{m.pick("~flushdb", "~flushall")}
		}
		info, args, key := m.resolve(line)
		t.Steps = append(t.Steps, engine.SagaStep{Cmd: info, DB: m.source.DB, Key: key, Args: args})
	}
	m.liveSagas = append(m.liveSagas, s)
	m.source.Engine.HandleTask(t)
	if t.Result == engine.Ran {
		s.ran = true
	}
}

func (m *shardFixture) endSaga(i int) {
	s := m.liveSagas[i]
	m.liveSagas = slices.Delete(m.liveSagas, i, i+1)
	kind := engine.TaskAbort
	if s.ran && m.rand.Intn(2) == 0 {
		kind = engine.TaskCommit
	}
	m.end(s, kind)
}

func (m *shardFixture) end(s *liveSaga, kind engine.TaskKind) {
	m.source.Engine.HandleTask(&engine.Task{Kind: kind, Saga: s.id, Attempt: 1, Now: m.source.Now})
}

// dump describes all of a shard's data: values, encodings and expiries.
func dump(h *enginetest.Harness) string {
	var lines []string
	for db := range keyspace.Databases {
		h.DB = db
		var keys []string
		h.Engine.KS.Scan(db, 0, 1<<40, func(r data.Ref) { keys = append(keys, string(h.Engine.KS.Arena.Key(r))) })
		for _, key := range keys {
			lines = append(lines, fmt.Sprintf("%d %.40s… %d %s %s %s", db, key, len(key),
				h.DoArgs("OBJECT", "ENCODING", key), h.DoArgs("PEXPIRETIME", key), summarize(content(h, key))))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// summarize returns the first few of texts, followed by their total count and a hash of all of them.
func summarize(texts []string) string {
	digest := fnv.New64a()
	for _, text := range texts {
		fmt.Fprint(digest, len(text), " ")
		io.WriteString(digest, text)
	}
	return fmt.Sprintf("%.60q %d %x", texts[:min(3, len(texts))], len(texts), digest.Sum64())
}

func content(h *enginetest.Harness, key string) []string {
	switch kind := h.DoArgs("TYPE", key); kind {
	case "+list":
		return arrayReply(h, "LRANGE", key, "0", "-1")
	case "+zset":
		return arrayReply(h, "ZRANGE", key, "0", "-1", "WITHSCORES")
	case "+hash":
		flat := arrayReply(h, "HGETALL", key)
		var pairs []string
		for i := 0; i < len(flat); i += 2 {
			pairs = append(pairs, flat[i]+"="+flat[i+1])
		}
		slices.Sort(pairs)
		return pairs
	case "+set":
		members := arrayReply(h, "SMEMBERS", key)
		slices.Sort(members)
		return members
	case "+stream":
		_, all, _ := strings.Cut(h.DoArgs("XINFO", "STREAM", key, "FULL", "COUNT", "0"), "last-generated-id")
		return []string{all}
	default:
		return []string{h.DoArgs("GET", key)}
	}
}

// arrayReply runs a command and returns the strings in its array reply.
func arrayReply(h *enginetest.Harness, strs ...string) (texts []string) {
	var args [][]byte
	for _, w := range strs {
		args = append(args, []byte(w))
	}
	rest := string(h.Raw(args))
	_, rest, _ = strings.Cut(rest, "\r\n")
	for rest != "" {
		head, after, _ := strings.Cut(rest, "\r\n")
		n, err := strconv.Atoi(head[1:])
		if err != nil {
			panic(head)
		}
		texts, rest = append(texts, after[:n]), after[n+2:]
	}
	return texts
}

// diff returns the start of each line of a that is not in b.
func diff(a, b string) string {
	inB := map[string]bool{}
	for _, l := range strings.Split(b, "\n") {
		inB[l] = true
	}
	var out []string
	for _, l := range strings.Split(a, "\n") {
		if !inB[l] {
			out = append(out, fmt.Sprintf("%.150s … (%d bytes)", l, len(l)))
		}
	}
	return strings.Join(out, "\n")
}

// At a cutover either node may also have the shard in its replica of the other.
func TestCutoverCountsShardOnce(t *testing.T) {
	var memory engine.Memory
	limit := func(o *engine.Options) { o.Memory, o.Config.MaxMemory = &memory, 1<<30 }
	m := newShardFixture(t, 1)
	m.target = enginetest.New(t, shard.Commands(), limit)
	m.target.Engine.Close()
	for range 60 {
		m.randomChange()
	}
	m.begin()
	m.finish()
	var replica ledger.Account
	replica.Charge(&memory.Ledger, ledger.CopyOf(m.target.Engine.KS, ledger.Replica))
	m.target.Engine.Tick(m.target.Now)
	size, _ := m.target.Engine.MemoryUsage()
	if want := max(size, replica.Charged().Bytes); memory.Total() != want {
		t.Errorf("at the cutover the target counts %d bytes, want %d", memory.Total(), want)
	}
	replica.Close()
	if memory.Total() != size {
		t.Errorf("after the cutover the target counts %d bytes, want %d", memory.Total(), size)
	}
}
