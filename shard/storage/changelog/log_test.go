package changelog

import (
	"reflect"
	"runtime"
	"slices"
	"sync"
	"testing"
)

// testReader collects the operations that it receives. It commits only when the test calls Commit.
type testReader struct {
	*Reader
	t    *testing.T
	text []byte
	end  uint64
}

func newTestReader(t *testing.T, l *Log) *testReader {
	tr := &testReader{t: t}
	tr.Reader = l.AddReader(func(_ *Reader, records []byte, end uint64) {
		tr.end = end
		if err := eachPart(records, func(p *Part) error {
			tr.text = append(tr.text, p.Operations...)
			return nil
		}); err != nil {
			t.Error(err)
		}
	})
	return tr
}

func eachPart(records []byte, f func(p *Part) error) error {
	return Each(records, func(r *Record) error { return r.Parts(f) })
}

func (l *Log) appendText(text string) uint64 { return l.append([]Part{{Operations: []byte(text)}}) }

// TestCommitPosition verifies that the commit position follows the slowest reader and never decreases.
func TestCommitPosition(t *testing.T) {
	l := New()
	expect := func(want uint64) {
		t.Helper()
		if l.Committed() != want {
			t.Fatalf("commit position = %d, want %d", l.Committed(), want)
		}
	}
	first := l.appendText("12345")
	expect(first)
	a := newTestReader(t, l)
	second := l.appendText("abc")
	expect(first)
	b := newTestReader(t, l)
	third := l.appendText("de")
	l.Flush()
	if string(a.text) != "abcde" || a.end != third || string(b.text) != "de" || b.end != third {
		t.Fatalf("readers received %q up to %d, and %q up to %d", a.text, a.end, b.text, b.end)
	}
	calls := 0
	l.NotifyOnCommit(first, func() { calls++ })
	b.Commit(third)
	expect(first)
	if calls != 0 {
		t.Fatal("notified before the commit position advanced")
	}
	a.Commit(second)
	expect(second)
	c := newTestReader(t, l)
	expect(second)
	a.Close()
	expect(third)
	if calls != 1 {
		t.Fatalf("notified %d times, want 1", calls)
	}
	c.Close()
	b.Close()
	expect(l.appendText("more"))
}

// TestRecordsAreDeliveredWhole verifies that readers receive complete records, in order, across buffer boundaries.
func TestRecordsAreDeliveredWhole(t *testing.T) {
	l := New()
	var delivered [][]byte
	l.AddReader(func(_ *Reader, records []byte, _ uint64) { delivered = append(delivered, slices.Clone(records)) })
	for i := range 100 {
		size := chunkBytes / 9
		if i == 50 {
			size = 2 * chunkBytes
		}
		l.append([]Part{
			{Shard: 1, Epoch: 1}, {Shard: 2, Epoch: 1 + uint64(i/60), Operations: slices.Repeat([]byte{byte(i)}, size)},
		})
		if i%7 == 0 {
			l.Flush()
		}
	}
	l.Flush()
	n := 0
	for _, records := range delivered {
		if err := eachPart(records, func(p *Part) error {
			i := n / 2
			want := Part{Shard: 1, Epoch: 1, Seq: uint64(i + 1), Operations: p.Operations}
			if n%2 == 1 {
				want.Shard, want.Epoch, want.Seq = 2, 1+uint64(i/60), uint64(i%60+1)
			}
			if !reflect.DeepEqual(*p, want) ||
				n%2 == 1 && (p.Operations[0] != byte(i) || p.Operations[len(p.Operations)-1] != byte(i)) {
				t.Errorf("unexpected part %d: shard %d, epoch %d, sequence number %d", n, p.Shard, p.Epoch, p.Seq)
			}
			n++
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	if n != 200 {
		t.Errorf("got %d parts, want 200", n)
	}
}

// TestSagaIsOneRecord verifies that a message-based saga's changes on several shards become one record when the first
// shard commits, and that changes that were rolled back are not logged.
func TestSagaIsOneRecord(t *testing.T) {
	l := New()
	tr := newTestReader(t, l)
	b := newBranches(l)
	one, two := Saga{ID: 1, Attempt: 1}, Saga{ID: 1, Attempt: 2}
	b.add(one, Part{Shard: 1, Operations: []byte("undone")})
	b.add(one, Part{Shard: 2, Operations: []byte("too")})
	b.end(one, 1, false)
	b.add(two, Part{Shard: 1, Operations: []byte("a")})
	b.add(two, Part{Shard: 2, Operations: []byte("b")})
	b.add(two, Part{Shard: 1, Operations: []byte("c")})
	at := b.end(two, 2, true)
	l.appendText("later")
	if again := b.end(two, 1, true); at == 0 || again != at {
		t.Errorf("the shards got different positions: %d and %d", at, again)
	}
	b.end(one, 2, false)
	l.Flush()
	if string(tr.text) != "abclater" || len(l.sagas.live) > 0 {
		t.Errorf("logged %q, with %d sagas remaining", tr.text, len(l.sagas.live))
	}
}

// TestTakeChanges verifies that the changes of a shard that prepares leave the saga's buffer without being logged, and
// that the changes of the other shards stay.
func TestTakeChanges(t *testing.T) {
	l := New()
	tr := newTestReader(t, l)
	b, id := newBranches(l), Saga{ID: 1, Attempt: 1}
	b.add(id, Part{Shard: 1, Operations: []byte("a")})
	b.add(id, Part{Shard: 2, Operations: []byte("b")})
	b.add(id, Part{Shard: 1, Operations: []byte("c")})
	for i, want := range []string{"ac", "b"} {
		if got := l.takeChanges(nil, b.all[branchKey{id, i + 1}].saga, i+1); string(got) != want {
			t.Errorf("shard %d: took %q, want %q", i+1, got, want)
		}
	}
	l.Flush()
	if len(tr.text) > 0 || len(l.sagas.live) > 0 {
		t.Errorf("logged %q, with %d sagas remaining", tr.text, len(l.sagas.live))
	}
}

// TestDecisionIsOneRecord verifies that a decision is logged in the same record as the saga's changes on this node, and
// that it is logged even if there are none.
func TestDecisionIsOneRecord(t *testing.T) {
	l := New()
	var got []string
	l.AddReader(func(_ *Reader, records []byte, _ uint64) {
		if err := Each(records, func(r *Record) error {
			got = append(got, "")
			return r.Parts(func(p *Part) error {
				got[len(got)-1] += string(p.Operations)
				return nil
			})
		}); err != nil {
			t.Error(err)
		}
	})
	b, id := newBranches(l), Saga{ID: 1, Attempt: 1}
	b.add(id, Part{Shard: 1, Operations: []byte("a")})
	b.add(id, Part{Shard: 2, Operations: []byte("b")})
	l.commitSagaWith(id, Part{Operations: []byte("X")})
	at := l.Last()
	l.commitSagaWith(Saga{ID: 2, Attempt: 1}, Part{Operations: []byte("Y")})
	if b.end(id, 2, true) != at || b.end(id, 1, true) != at {
		t.Error("endBranch did not return the position of the decision")
	}
	l.Flush()
	if !slices.Equal(got, []string{"abX", "Y"}) || len(l.sagas.live) > 0 {
		t.Errorf("logged %q, with %d sagas remaining", got, len(l.sagas.live))
	}
}

// TestOutputQueue verifies that output is released in order, and only once its own position and those of all earlier
// output are committed.
func TestOutputQueue(t *testing.T) {
	var q OutputQueue
	q.Add([]byte("a"), 10)
	q.Add([]byte("b"), 0)
	q.Add([]byte("c"), 20)
	q.Add(nil, 30)
	for _, step := range []struct {
		committed uint64
		want      string
	}{{9, ""}, {10, "ab"}, {19, ""}, {20, "c"}} {
		if got := string(q.Release(step.committed)); got != step.want {
			t.Errorf("Release(%d) = %q, want %q", step.committed, got, step.want)
		}
	}
	if q.Empty() || q.Len() != 0 {
		t.Error("an empty reply is not queued")
	}
	for i := range 10 * maxParts {
		q.Add([]byte{byte(i)}, 30+uint64(i))
	}
	if got := q.Release(30 + 10*maxParts); len(got) != 10*maxParts || got[9] != 9 || !q.Empty() {
		t.Errorf("released %d bytes", len(got))
	}
}

// branches holds the Branch of each saga on each shard, standing in for the engines.
type branches struct {
	log *Log
	all map[branchKey]*Branch
}

type branchKey struct {
	id    Saga
	shard int
}

func newBranches(l *Log) branches { return branches{l, map[branchKey]*Branch{}} }

func (b branches) add(id Saga, p Part) {
	at := branchKey{id, p.Shard}
	if b.all[at] == nil {
		b.all[at] = &Branch{}
	}
	b.log.addSagaChanges(b.all[at], id, p)
}

func (b branches) end(id Saga, shard int, commit bool) uint64 {
	return b.log.endBranch(b.all[branchKey{id, shard}].saga, shard, commit)
}

// A deferred record is flushed with the next record that is due, or once something waits for it.
func TestDeferredRecords(t *testing.T) {
	l := New()
	r := newTestReader(t, l)
	r.SetRemote(true)
	deferText := func(text string) uint64 { return l.writeDeferred(Changes, []Part{{Operations: []byte(text)}}) }
	expect := func(want string) {
		t.Helper()
		if unsent := l.HasUnsent(); unsent != (string(r.text) != want) {
			t.Errorf("HasUnsent = %v between %q and %q", unsent, r.text, want)
		}
		l.FlushDue()
		if string(r.text) != want {
			t.Fatalf("the reader has %q, want %q", r.text, want)
		}
	}
	deferText("a")
	expect("")
	earlier := l.appendText("b")
	expect("ab")
	position := deferText("c")
	l.Expedite(earlier)
	expect("ab")
	l.Expedite(position)
	expect("abc")
	deferText("d")
	l.Flush()
	expect("abcd")
}

// TestFlushIsRelayed verifies that an event loop does not wait for another loop's flush, and that the other loop then
// delivers its records.
func TestFlushIsRelayed(t *testing.T) {
	l := New()
	var second uint64
	l.AddReader(func(r *Reader, _ []byte, end uint64) {
		if second == 0 { // Play the other loop, which would deadlock if it waited.
			second = l.appendText("second")
			l.FlushDue()
			l.FlushUnlessRemoteReader()
		}
		r.Commit(end)
	})
	l.appendText("first")
	l.FlushDue()
	if l.Committed() != second {
		t.Errorf("commit position = %d, want %d", l.Committed(), second)
	}
	third := l.appendText("third")
	l.FlushDue()
	if l.Committed() != third {
		t.Errorf("commit position = %d after a relay, want %d", l.Committed(), third)
	}
}

// TestConcurrentFlushes verifies that no record is left behind, although nobody flushes after the loops have ended.
func TestConcurrentFlushes(t *testing.T) {
	for range 200 {
		l := New()
		l.AddReader(func(r *Reader, _ []byte, end uint64) {
			runtime.Gosched()
			r.Commit(end)
		})
		var loops sync.WaitGroup
		for range 4 {
			loops.Go(func() {
				for range 5 {
					l.appendText("x")
					l.FlushDue()
				}
			})
		}
		loops.Wait()
		if l.Committed() != l.Last() {
			t.Fatalf("commit position = %d, want %d", l.Committed(), l.Last())
		}
	}
}
