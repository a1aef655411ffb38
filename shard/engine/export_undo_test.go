package engine_test

import (
	"testing"

	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/str"
)

// finishMove completes the shard's export, imports the given chunks and all remaining ones into a new engine, and
// returns that engine.
func (p *testShard) finishMove(chunks [][]byte) *enginetest.Harness {
	p.t.Helper()
	p.Engine.Seal()
	for done := false; !done; {
		var chunk []byte
		chunk, done = p.Engine.ExportChunk(9, 1<<16)
		if chunk == nil && !done {
			p.t.Fatal("the export is stuck")
		}
		chunks = append(chunks, chunk)
	}
	to := enginetest.New(p.t, str.Commands)
	to.Engine.Close()
	to.Engine.BeginImport(9, &keyspace.Makers{})
	for _, c := range chunks {
		if err := to.Engine.ImportChunk(c); err != nil {
			p.t.Fatal(err)
		}
	}
	if err := to.Engine.EndImport(to.Now); err != nil {
		p.t.Fatal(err)
	}
	to.Engine.Open(2)
	return to
}

// availableChunks returns the chunks that can be exported while a saga holds a key.
func (p *testShard) availableChunks() (chunks [][]byte) {
	for {
		chunk, _ := p.Engine.ExportChunk(9, 1<<16)
		if chunk == nil {
			return chunks
		}
		chunks = append(chunks, chunk)
	}
}

// TestExportIncludesRolledBackDelete verifies that a key is exported if a saga had deleted it when the scan passed and
// then aborts, whether the saga started before or after the export.
func TestExportIncludesRolledBackDelete(t *testing.T) {
	for _, late := range []bool{true, false} {
		p := newTestShard(t)
		p.Do("SET a 1")
		p.Do("SET b 2")
		p.Engine.SetCoordinators(2, p)
		if late {
			p.Engine.BeginExport(9)
		}
		p.do(p.run(7, 1, "GETDEL a", "SET c 3"), "7 ran $1 1 +OK")
		if !late {
			p.Engine.BeginExport(9)
		}
		chunks := p.availableChunks()
		p.abort(7)
		to := p.finishMove(chunks)
		to.Expect("GET a", "$1 1")
		to.Expect("GET b", "$1 2")
		to.Expect("GET c", "$-1")
	}
}
