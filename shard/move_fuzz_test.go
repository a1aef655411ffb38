package shard_test

import (
	"encoding/binary"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/slot"
)

// FuzzImportChunk feeds arbitrary bytes to an import, either as a whole chunk or as the body of a chunk with a valid
// header. Nothing may panic, and any data that is accepted must be readable.
func FuzzImportChunk(f *testing.F) {
	m := newShardFixture(fuzzTB{f}, 2)
	for range 400 {
		m.randomChange()
	}
	for len(m.liveSagas) > 0 {
		m.endSaga(0)
	}
	m.begin()
	for m.transferChunk(2000) {
		m.do(m.randomCommand())
		if len(m.chunks) > 300 {
			break
		}
	}
	m.finish()
	for i, chunk := range m.chunks {
		if len(chunk) < 5000 {
			f.Add(chunk, true)
			f.Add(chunk[25:], false)
		}
		if i > 60 {
			break
		}
	}
	handlers := engine.Handlers(m.target.Table, shard.Commands())
	first, state := m.chunks[0], m.chunks[len(m.chunks)-1]
	target := m.target
	f.Fuzz(func(t *testing.T, b []byte, isChunk bool) {
		e := engine.New(engine.Options{
			Slots: slot.Count, Seed: 1, Handlers: handlers, Effects: noEffects{}, Config: target.Config,
		})
		defer func() { e.KS.Close() }()
		target.Engine = e
		e.Close()
		e.BeginImport(7, shard.Makers())
		if isChunk {
			_ = e.ImportChunk(b) // errors are fine; panics are not
			e.AbortImport()
			return
		}
		seq := uint64(0)
		importChunk := func(chunk []byte) bool {
			chunk = append([]byte(nil), chunk...)
			binary.LittleEndian.PutUint64(chunk[9:], seq)
			seq++
			return e.ImportChunk(chunk) == nil
		}
		head := append([]byte{1}, first[1:25]...)
		if !importChunk(first) || !importChunk(append(head, b...)) || !importChunk(state) {
			e.AbortImport()
			return
		}
		if err := e.EndImport(0); err != nil {
			t.Fatal(err)
		}
		e.Open(2)
		readAll(target)
	})
}

// fuzzTB lets the fuzz target use a harness that was created outside it.
type fuzzTB struct{ testing.TB }

func (fuzzTB) Helper()        {}
func (fuzzTB) Cleanup(func()) {}

// readAll runs commands that read all of the shard's data.
func readAll(h *enginetest.Harness) {
	_ = dump(h)
	for db := range 3 {
		h.DB = db
		key := h.DoArgs("~randomkey")
		for _, command := range []string{
			"SRANDMEMBER", "HRANDFIELD", "ZRANDMEMBER", "SPOP", "ZPOPMIN", "LPOP", "GETDEL",
		} {
			if len(key) > 4 {
				h.DoArgs(command, key[4:])
			}
		}
	}
}
