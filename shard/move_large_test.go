package shard_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
)

func (m *shardFixture) remaining() int { return m.source.Engine.ExportProgress().Remaining }

// transferBoundedChunk transfers a chunk and fails the test if it is much larger than size.
func (m *shardFixture) transferBoundedChunk(size int) bool {
	m.t.Helper()
	before := len(m.chunks)
	moved := m.transferChunk(size)
	if len(m.chunks) > before && len(m.chunks[before]) > size+100 {
		m.t.Fatalf("chunk of %d bytes is too large", len(m.chunks[before]))
	}
	return moved
}

// TestMoveOfChangingLargeValue verifies that a large value is sent in bounded chunks while it changes, and that little
// remains to be sent after the seal.
func TestMoveOfChangingLargeValue(t *testing.T) {
	slowtest.Skip(t)
	const maxElementCount = 200_000
	elementCount := 50_000
	elementName := func(i int) string { return fmt.Sprint("element ", i%(2*elementCount)) }
	for _, c := range []struct {
		name   string
		fill   func(from, to int) []string
		change func(m *shardFixture, i int) []string
		sealed int // maximum number of chunks after the seal
	}{
		{"hash", func(from, to int) []string {
			return bigKeyCommand("HSET", from, to, func(i int) []string {
				return []string{elementName(i), fmt.Sprint(i)}
			})
		}, func(m *shardFixture, i int) []string {
			if i%2 == 0 {
				return []string{"HDEL", "big", elementName(m.rand.Intn(elementCount))}
			}
			return []string{"HSET", "big", elementName(m.rand.Intn(2 * elementCount)), fmt.Sprint("changed ", i)}
		}, 3},
		{"expiring fields", func(from, to int) []string {
			pairs := bigKeyCommand("HSETEX", from, to, func(i int) []string { return []string{elementName(i), "v"} })
			return slices.Insert(pairs, 2, "EX", fmt.Sprint(1e6+from), "FIELDS", fmt.Sprint(to-from))
		}, func(m *shardFixture, i int) []string {
			field := elementName(m.rand.Intn(elementCount))
			return [][]string{
				{"HEXPIRE", "big", fmt.Sprint(1e6 + i), "FIELDS", "1", field}, {"HSET", "big", field, "changed"},
				{"HPEXPIRE", "big", "1", "FIELDS", "1", field}, {"HPERSIST", "big", "FIELDS", "1", field},
			}[i%4]
		}, 3},
		{"set", func(from, to int) []string {
			return bigKeyCommand("SADD", from, to, func(i int) []string { return []string{elementName(i)} })
		}, func(m *shardFixture, i int) []string {
			return []string{m.pick("SADD", "SREM"), "big", elementName(m.rand.Intn(2 * elementCount))}
		}, 3},
		{"zset", func(from, to int) []string {
			return bigKeyCommand("ZADD", from, to, func(i int) []string {
				return []string{fmt.Sprint(i), elementName(i)}
			})
		}, func(m *shardFixture, i int) []string {
			if i%5 == 0 {
				return []string{"ZPOPMIN", "big", "3"}
			}
			return []string{"ZADD", "big", fmt.Sprint(i), elementName(m.rand.Intn(2 * elementCount))}
		}, 3},
		{"queue", func(from, to int) []string {
			return bigKeyCommand("RPUSH", from, to, func(i int) []string { return []string{elementName(i)} })
		}, func(m *shardFixture, i int) []string {
			if i%2 == 0 {
				return []string{"LPOP", "big"}
			}
			return []string{"RPUSH", "big", elementName(i)}
		}, 3},
		{"list", func(from, to int) []string {
			return bigKeyCommand("RPUSH", from, to, func(i int) []string { return []string{elementName(i)} })
		}, func(m *shardFixture, i int) []string {
			return [][]string{
				{"LPUSH", "big", elementName(i)}, {"LPUSH", "big", elementName(i)}, {"RPOP", "big"},
				{"LSET", "big", fmt.Sprint(m.rand.Intn(100)), "set"},
			}[i%4]
		}, 3},
		{"array", func(from, to int) []string {
			return bigKeyCommand("ARINSERT", from, to, func(i int) []string { return []string{elementName(i)} })
		}, func(m *shardFixture, i int) []string {
			at := m.rand.Intn(2 * elementCount)
			return [][]string{
				{"ARSET", "big", fmt.Sprint(at), "set"}, {"ARINSERT", "big", elementName(i)},
				{"ARDELRANGE", "big", fmt.Sprint(at), fmt.Sprint(at + 5)},
			}[i%3]
		}, 3},
		{"vector set", func(from, to int) []string {
			return []string{"VADD", "big", "VALUES", "2", fmt.Sprint(from), "9000", elementName(from), "M", "4",
				"SETATTR", strings.Repeat("attributes", to-from)}
		}, func(m *shardFixture, i int) []string {
			name := elementName(1000 * m.rand.Intn(elementCount/1000))
			return [][]string{
				{"VREM", "big", name}, {"VADD", "big", "VALUES", "2", fmt.Sprint(i), "-9", name, "M", "4"},
				{"GET", "other"},
			}[i%3]
		}, 3},
		{"suggestions", func(from, to int) []string {
			return []string{"FT.SUGADD", "big", elementName(from), "1", "PAYLOAD", strings.Repeat("payload", to-from)}
		}, func(m *shardFixture, i int) []string {
			name := elementName(500 * m.rand.Intn(elementCount/500))
			return [][]string{{"FT.SUGDEL", "big", name}, {"FT.SUGADD", "big", name, "2"}, {"GET", "other"}}[i%3]
		}, 3},
		{"string", func(from, to int) []string {
			return []string{"APPEND", "big", strings.Repeat("0123456789", to-from)}
		}, func(m *shardFixture, i int) []string {
			if i%50 != 0 {
				return []string{"GET", "other"}
			}
			return []string{"SETRANGE", "big", fmt.Sprint(m.rand.Intn(elementCount)), "changed"}
		}, 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			if elementCount = 50_000; c.name == "hash" && !testing.Short() {
				elementCount = maxElementCount
			}
			m := newShardFixture(t, 1)
			for i := 0; i < elementCount; i += 1000 {
				m.do(c.fill(i, i+1000))
			}
			m.begin()
			i := 0
			for m.remaining() > 0 {
				m.transferBoundedChunk(16 << 10)
				for range 3 {
					m.do(c.change(m, i))
					i++
				}
				if i > 100_000 {
					t.Fatalf("the export is not converging: %d keys remain", m.remaining())
				}
			}
			if len(m.chunks) < 10 {
				t.Fatal("the value was sent in too few chunks")
			}
			before := len(m.chunks)
			m.finish()
			if n := len(m.chunks) - before; n > c.sealed+1 {
				t.Errorf("too many chunks after the seal: %d", n)
			}
			m.checkTargetEqualsSource()
		})
	}
}

func bigKeyCommand(name string, from, to int, f func(i int) []string) []string {
	line := []string{name, "big"}
	for i := from; i < to; i++ {
		line = append(line, f(i)...)
	}
	return line
}

// checkTargetEqualsSource checks that the target has the data that the source had when it was sealed.
func (m *shardFixture) checkTargetEqualsSource() {
	m.t.Helper()
	want := m.reopenSource()
	if got := dump(m.target); got != want {
		m.t.Fatalf("only on the target:\n%s\nonly on the source:\n%s", diff(got, want), diff(want, got))
	}
}

// TestMoveOfHotLargeValue verifies that a large value that is constantly rewritten does not keep the export from making
// progress, and is complete after the seal.
func TestMoveOfHotLargeValue(t *testing.T) {
	slowtest.Nightly(t)
	long := strings.Repeat("l", 400_000)
	for name, c := range map[string]struct{ fill, change []string }{
		"string":          {[]string{"SET", "big", long}, []string{"APPEND", "big", "x"}},
		"replaced":        {[]string{"SET", "big", long}, []string{"SET", "big", strings.Repeat("x", 300_000)}},
		"long element":    {[]string{"HSET", "big", "f", long, "g", "1"}, []string{"HSET", "big", "f", long + "x"}},
		"long name":       {[]string{"HSET", "big", long, "1", "g", "1"}, []string{"HINCRBY", "big", "n" + long, "1"}},
		"long first item": {[]string{"RPUSH", "big", long, "a"}, []string{"LSET", "big", "0", long + "x"}},
		"long last item":  {[]string{"RPUSH", "big", "a", long}, []string{"LSET", "big", "1", long + "x"}},
		"listpack": {[]string{"HSET", "flat", "f", long[:60_000], "g", long[:60_000]},
			[]string{"HINCRBY", "flat", "n", "1"}},
	} {
		t.Run(name, func(t *testing.T) {
			// Successive changes alternate between two versions of the long argument, so that each one has an effect.
			var alternate []string
			for _, arg := range c.change {
				alternate = append(alternate, strings.ReplaceAll(arg, "lll", "mmm"))
			}
			for _, rounds := range []int{3, 5, 7, 9, 11, 13, 15, 17, 200} {
				m := newShardFixture(t, 1)
				m.setEncodingLimits(1000, 64<<10)
				m.do(c.fill)
				m.do([]string{"SET", "other", "1"})
				m.begin()
				for range rounds {
					m.transferBoundedChunk(1000)
					c.change, alternate = alternate, c.change
					m.do(c.change)
				}
				for m.transferBoundedChunk(1000) {
				}
				if left := m.remaining(); left > 0 {
					t.Errorf("%d keys remain", left)
				}
				m.finish()
				m.checkTargetEqualsSource()
			}
		})
	}
}

// TestLongElementInterrupted verifies that a long element arrives intact when its transfer is interrupted by a saga
// that locks the key.
func TestLongElementInterrupted(t *testing.T) {
	for _, fill := range [][]string{{"HSET", "?", "f"}, {"RPUSH", "?", "f"}, {"HSET", "?"}} {
		m := newShardFixture(t, 1)
		for i, key := range []string{"a", "b"} {
			line := append(slices.Clone(fill), strings.Repeat(fmt.Sprint(i), 200_000))
			if line[1] = key; len(line) == 3 {
				line = append(line, "v")
			}
			m.do(line)
		}
		m.begin()
		for range 5 {
			m.transferChunk(1000)
		}
		for _, key := range []string{"b", "a"} { // b comes first in slot order
			saga := &liveSaga{id: m.lastSagaID + 1}
			m.lastSagaID++
			m.liveSagas = append(m.liveSagas, saga)
			info, args, at := m.resolve([]string{"PERSIST", key})
			m.source.Engine.HandleTask(&engine.Task{Saga: saga.id, Attempt: 1, First: true, Proto: 2, Now: m.source.Now,
				Work: engine.Work{Steps: []engine.SagaStep{{Cmd: info, Key: at, Args: args}}}})
			for m.transferChunk(1000) {
			}
			m.endSaga(0)
			m.transferChunk(1000)
			m.transferChunk(1000)
		}
		m.finish()
		m.checkTargetEqualsSource()
	}
}

// TestScanCursorSurvivesMove starts a SCAN and an HSCAN on the source and finishes them on the target. They must return
// every key and field that existed throughout.
func TestScanCursorSurvivesMove(t *testing.T) {
	m := newShardFixture(t, 1)
	for i := range 3000 {
		m.do([]string{"SET", fmt.Sprint("key ", i), "v"})
		m.do([]string{"HSET", "hash", fmt.Sprint("field ", i), "v"})
	}
	seen := map[string]bool{}
	keys := m.source.DoArgs("~scan", "0", "1000", "*", "")
	fields := m.source.DoArgs("HSCAN", "hash", "0", "COUNT", "1000")
	m.begin()
	m.finish()
	collect := func(reply string) {
		for _, w := range strings.SplitAfter(reply, "$") {
			seen[strings.TrimRight(w, "$ ")] = true
		}
	}
	collect(keys)
	collect(fields)
	collect(m.target.DoArgs("~scan", strings.Fields(keys)[1][1:], "10000", "*", ""))
	collect(m.target.DoArgs("HSCAN", "hash", strings.Fields(fields)[2], "COUNT", "10000"))
	for i := range 3000 {
		for _, prefix := range []string{"key ", "field "} {
			name := fmt.Sprint(prefix, i)
			if !seen[fmt.Sprint(len(name), " ", name)] && !seen[fmt.Sprint(len(name), " ", name, " ", "$1 v")] {
				t.Fatalf("the scan did not return %s", name)
			}
		}
	}
}

// TestWatchedKeysCountAsChanged verifies that watches do not survive a move: a version from the source never validates
// on the target.
func TestWatchedKeysCountAsChanged(t *testing.T) {
	m := newShardFixture(t, 1)
	m.do([]string{"SET", "k", "1"})
	for range 5 {
		m.source.DoArgs("~watch", "k")
	}
	version := m.source.DoArgs("~watch", "k")[1:]
	m.begin()
	m.finish()
	if got := m.target.DoArgs("~unchanged", "k", version); got != ":0" {
		t.Error("source version validated although the target has no watch:", got)
	}
	targetVersion := m.target.DoArgs("~watch", "k")[1:]
	if got := m.target.DoArgs("~unchanged", "k", version); got != ":0" {
		t.Error("source version validated after another client watched the key:", got)
	}
	if got := m.target.DoArgs("~unchanged", "k", targetVersion); got != ":1" {
		t.Error("version issued by the target did not validate:", got)
	}
}

// TestMoveAndMoveBack verifies that the source frees its data after a move and can then receive the shard again.
func TestMoveAndMoveBack(t *testing.T) {
	slowtest.Skip(t)
	m := newShardFixture(t, 3)
	for range 300 {
		m.randomChange()
	}
	m.begin()
	m.finish()
	m.source.Engine.Close()
	m.source.Engine.EndExport(false)
	want := dump(m.target)
	ticks := 0
	for m.source.Engine.Tick(m.source.Now) {
		ticks++
	}
	if got := dump(m.source); got != "" || m.source.Engine.KS.Arena.Used() != 0 {
		t.Fatalf("data remains on the source: %s", got)
	}
	m.source, m.target, m.exportDone = m.target, m.source, false
	m.target.Engine.Close()
	m.move = 8
	m.source.Engine.BeginExport(8)
	m.target.Engine.BeginImport(8, shard.Makers())
	m.finish()
	if got := dump(m.target); got != want {
		t.Fatalf("only after moving back:\n%s\nonly before:\n%s", diff(got, want), diff(want, got))
	}
}

// TestAbortedMove verifies that an aborted move leaves the source unchanged and nothing on the target.
func TestAbortedMove(t *testing.T) {
	slowtest.Skip(t)
	m := newShardFixture(t, 4)
	for range 100 {
		m.randomChange()
	}
	for len(m.liveSagas) > 0 {
		m.endSaga(0)
	}
	m.begin()
	for range 50 {
		m.transferChunk(2000)
		m.do(m.randomCommand())
	}
	want := dump(m.source)
	m.source.Engine.Seal()
	m.transferChunk(2000)
	m.source.Engine.EndExport(true)
	m.source.Engine.Unseal()
	m.target.Engine.AbortImport()
	for m.target.Engine.Tick(m.target.Now) {
	}
	if got := dump(m.source); got != want {
		t.Fatalf("the aborted move changed the source")
	}
	if err := m.target.Engine.ImportChunk(m.chunks[0]); err == nil {
		t.Error("a chunk was accepted after the import was aborted")
	}
	m.exportDone = false
	m.begin()
	m.finish()
	m.checkTargetEqualsSource()
}

// TestMoveOfLargeValues moves a single large value of each type in small chunks while random commands change it.
func TestMoveOfLargeValues(t *testing.T) {
	slowtest.Nightly(t)
	element := func(m *shardFixture) string {
		if m.rand.Intn(50) == 0 {
			return strings.Repeat(m.pick("E", "F"), 70_000)
		}
		return fmt.Sprint("element number ", m.rand.Intn(4000))
	}
	for name, line := range map[string]func(m *shardFixture) []string{
		"string": func(m *shardFixture) []string {
			switch m.rand.Intn(3) {
			case 0:
				return []string{"SET", "k", strings.Repeat("x", 60_000+m.rand.Intn(200_000))}
			case 1:
				return []string{"APPEND", "k", strings.Repeat("x", m.rand.Intn(70_000))}
			}
			return []string{"SETRANGE", "k", fmt.Sprint(m.rand.Intn(200_000)), m.pick("x", "y", "xx")}
		},
		"list": func(m *shardFixture) []string {
			i := fmt.Sprint(m.rand.Intn(6000) - 3000)
			switch m.rand.Intn(12) {
			case 0, 1:
				return []string{"LSET", "k", i, element(m)}
			case 2, 3:
				return []string{"LINSERT", "k", m.pick("BEFORE", "AFTER"), element(m), element(m)}
			case 4, 5:
				return []string{"LREM", "k", fmt.Sprint(m.rand.Intn(5) - 2), element(m)}
			case 6:
				return []string{"LTRIM", "k", fmt.Sprint(m.rand.Intn(300)), fmt.Sprint(-1 - m.rand.Intn(300))}
			case 7:
				return []string{m.pick("LPOP", "RPOP"), "k", fmt.Sprint(1 + m.rand.Intn(200))}
			case 8:
				return []string{"~lrotate", "k", m.pick("LEFT", "RIGHT"), m.pick("LEFT", "RIGHT")}
			}
			return []string{m.pick("RPUSH", "LPUSH"), "k", element(m), element(m), element(m)}
		},
		"hash": func(m *shardFixture) []string {
			if m.rand.Intn(2) == 0 {
				return []string{"HDEL", "k", element(m), element(m)}
			}
			return []string{"HSET", "k", element(m), element(m), element(m), element(m)}
		},
		"set": func(m *shardFixture) []string {
			return []string{m.pick("SADD", "SREM"), "k", element(m), element(m), element(m)}
		},
		"zset": func(m *shardFixture) []string {
			switch m.rand.Intn(6) {
			case 0:
				return []string{"ZREMRANGEBYRANK", "k", fmt.Sprint(m.rand.Intn(1000)), fmt.Sprint(m.rand.Intn(1100))}
			case 1:
				return []string{"ZREM", "k", element(m), element(m)}
			}
			return []string{m.pick("ZADD", "ZINCRBY"), "k", fmt.Sprint(m.rand.Intn(50)), element(m)}
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(25) {
				m := newShardFixture(t, seed)
				if name == "string" {
					m.do([]string{"SET", "k", strings.Repeat("x", 200_000)})
				} else if command := map[string]string{"list": "RPUSH", "hash": "HSET", "set": "SADD",
					"zset": "ZADD"}[name]; true {
					fill := []string{command, "k"}
					for i := range 4000 {
						if name == "zset" || name == "hash" {
							fill = append(fill, fmt.Sprint(i))
						}
						fill = append(fill, fmt.Sprint("element number ", i))
					}
					m.do(fill)
				}
				m.generator = func() []string { return line(m) }
				m.begin()
				for range 40 + m.rand.Intn(100) {
					if m.source.DB = 0; m.rand.Intn(4) > 0 {
						m.do(m.generator())
					} else {
						m.runInlineTxn()
					}
					for range m.rand.Intn(4) {
						m.transferBoundedChunk(4000)
					}
				}
				m.finish()
				m.checkTargetEqualsSource()
			}
		})
	}
}

// TestChunksOutOfOrder verifies that a duplicate chunk is ignored, and that a chunk that arrives early or belongs to
// another move is rejected without harm.
func TestChunksOutOfOrder(t *testing.T) {
	m := newShardFixture(t, 1)
	for range 100 {
		m.randomChange()
	}
	m.source.Engine.BeginExport(7)
	m.target.Engine.BeginImport(7, shard.Makers())
	e := m.target.Engine
	m.move = 7
	first, _ := m.source.Engine.ExportChunk(7, 1000)
	second, _ := m.source.Engine.ExportChunk(7, 1000)
	other := bytes.Clone(first)
	other[1]++
	for _, c := range []struct {
		chunk []byte
		want  error
	}{{second, engine.ErrGap}, {other, engine.ErrOtherMove}, {first, nil}, {first, nil}, {second, nil}, {first, nil},
		{second, nil}} {
		if err := e.ImportChunk(c.chunk); !errors.Is(err, c.want) {
			t.Fatalf("got %v, want %v", err, c.want)
		}
	}
	if err := e.EndImport(0); err == nil {
		t.Fatal("EndImport accepted an incomplete import")
	}
	m.finish()
	if got, want := dump(m.target), m.reopenSource(); got != want {
		t.Fatalf("only on the target:\n%s\nonly on the source:\n%s", diff(got, want), diff(want, got))
	}
}
