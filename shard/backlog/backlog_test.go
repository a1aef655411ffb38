package backlog

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func started(t *testing.T, pool *Pool) *Backlog {
	t.Helper()
	b := &Backlog{}
	b.ChargeTo(pool)
	mustApply(t, b, StartOp(7))
	return b
}

func mustApply(t *testing.T, b *Backlog, op []byte) {
	t.Helper()
	if err := b.Apply(op); err != nil {
		t.Fatal(err)
	}
}

func end(b *Backlog) Position {
	p, _ := b.End()
	return p
}

var noise = func() []byte {
	b := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // It never fails.
	return b
}()

// randomBytes returns up to half a megabyte, but usually much less.
func randomBytes(r *rand.Rand) []byte { return noise[r.IntN(1<<19):][:r.IntN(1<<r.IntN(20)+1)] }

// TestReadReturnsWhatWasAppended reads between positions that the backlog has had, after some have been trimmed.
func TestReadReturnsWhatWasAppended(t *testing.T) {
	r, pool := rand.New(rand.NewPCG(1, 2)), &Pool{}
	b := started(t, pool)
	var all []byte
	positions := []Position{end(b)}
	for range 200 {
		ops, tail := randomBytes(r), randomBytes(r)
		b.Append(ops, tail)
		all = append(append(all, ops...), tail...)
		positions = append(positions, positions[len(positions)-1].After(ops).After(tail))
		if r.IntN(10) == 0 {
			positions = positions[r.IntN(len(positions)):]
			mustApply(t, b, TrimOp(positions[0]))
		}
		i := r.IntN(len(positions))
		from, to := positions[i], positions[i+r.IntN(len(positions)-i)]
		pieces, ok := b.Read(from, to)
		if !ok || !bytes.Equal(bytes.Join(pieces, nil), all[from.Offset:to.Offset]) {
			t.Fatalf("cannot read the bytes from %v to %v", from, to)
		}
		if _, ok := b.Read(Position{from.Offset, from.Checksum + 1}, to); ok {
			t.Fatalf("read from a position of another history at offset %d", from.Offset)
		}
	}
	mustApply(t, b, TrimOp(end(b)))
	if pool.Used() != 0 || b.CanTrim(end(b)) {
		t.Errorf("a backlog that is trimmed to its end uses %d bytes, or can be trimmed again", pool.Used())
	}
}

func TestPoolDiscardsFromTheLargestBacklog(t *testing.T) {
	const limit = 1 << 20
	pool := &Pool{}
	pool.SetLimit(limit)
	quiet, busy := started(t, pool), started(t, pool)
	first, want := end(busy), end(busy)
	quiet.Append([]byte("rare"), nil)
	for _, size := range []int{100, 1000, 100_000, 2 * limit} {
		for range 12 {
			data := bytes.Repeat([]byte{1}, size)
			busy.Append(data, nil)
			want = want.After(data)
			if pool.Used() > limit {
				t.Fatalf("the pool uses %d bytes", pool.Used())
			}
		}
	}
	if _, ok := busy.Read(first, want); ok || end(busy) != want {
		t.Errorf("the large backlog ends at %v, want %v; it still has its start: %v", end(busy), want, ok)
	}
	if _, ok := quiet.Read(first, end(quiet)); !ok {
		t.Error("the small backlog has lost bytes")
	}
	quiet.Close()
	busy.Close()
	if pool.Used() != 0 || len(pool.members) != 0 {
		t.Errorf("after Close, the pool has %d bytes and %d members", pool.Used(), len(pool.members))
	}
}

// TestCursor copies a backlog that is appended to, trimmed, discarded from, stopped and restarted in the meantime.
func TestCursor(t *testing.T) {
	for seed := range uint64(20) {
		r, pool := rand.New(rand.NewPCG(seed, 3)), &Pool{}
		pool.SetLimit(2 << 20)
		source, target, cursor := started(t, pool), &Backlog{}, Cursor{}
		change := func() {
			switch r.IntN(20) {
			case 0:
				mustApply(t, source, StopOp())
			case 1, 2:
				mustApply(t, source, StartOp(r.Uint32()))
			case 3:
				mustApply(t, source, TrimOp(end(source)))
			default:
				source.Append(randomBytes(r), nil)
			}
		}
		for range 20 {
			change()
		}
		for i := 0; !cursor.Next(source, 10_000, func(op []byte) { mustApply(t, target, op) }) || i < 20; i++ {
			change()
		}
		want, _ := source.Read(source.startPosition(), end(source))
		got, ok := target.Read(source.startPosition(), end(source))
		if ok != source.On() || end(target) != end(source) || cursor.Behind(source) != 0 ||
			!bytes.Equal(bytes.Join(got, nil), bytes.Join(want, nil)) {
			t.Fatalf("seed %d: the copy ends at %v, and the source at %v", seed, end(target), end(source))
		}
	}
}

func TestMalformedOperations(t *testing.T) {
	for name, op := range map[string][]byte{
		"short":             StopOp()[:headerBytes-1],
		"unknown code":      appendHeader(nil, 99, Position{}),
		"trailing bytes":    append(StopOp(), 0),
		"bytes after a gap": append(appendHeader(nil, opBytes, Position{Offset: 1}), 0),
		"huge offset":       appendHeader(nil, opStart, Position{Offset: 1 << 63}),
	} {
		if started(t, nil).Apply(op) == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
