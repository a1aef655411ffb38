package engine_test

import (
	"testing"

	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/str"
)

// finishMove completes the shard's export and returns a new engine that has imported it. chunks holds the chunks that
// were exported before the call.
func (s *testShard) finishMove(chunks [][]byte) *enginetest.Harness {
	s.t.Helper()
	s.Engine.Seal()
	for done := false; !done; {
		var chunk []byte
		chunk, done = s.Engine.ExportChunk(9, 1<<16)
		if chunk == nil && !done {
			s.t.Fatal("the export is stuck")
		}
		chunks = append(chunks, chunk)
	}
	target := enginetest.New(s.t, str.Commands)
	target.Engine.Close()
	target.Engine.BeginImport(9, &keyspace.Makers{})
	for _, c := range chunks {
		if err := target.Engine.ImportChunk(c); err != nil {
			s.t.Fatal(err)
		}
	}
	if err := target.Engine.EndImport(target.Now); err != nil {
		s.t.Fatal(err)
	}
	target.Engine.SetCoordinators(2, s)
	if err := target.Engine.RestorePrepared(); err != nil {
		s.t.Fatal(err)
	}
	target.Engine.Open(2)
	return target
}

// availableChunks returns the chunks that can be exported while a saga holds a key.
func (s *testShard) availableChunks() (chunks [][]byte) {
	for {
		chunk, _ := s.Engine.ExportChunk(9, 1<<16)
		if chunk == nil {
			return chunks
		}
		chunks = append(chunks, chunk)
	}
}

// TestExportIncludesRolledBackDelete covers a saga that deletes a key before the scan reaches it and then aborts. The
// key must be exported, whether the saga started before or after the export.
func TestExportIncludesRolledBackDelete(t *testing.T) {
	for _, sagaStartsLater := range []bool{true, false} {
		s := newTestShard(t)
		s.Do("SET a 1")
		s.Do("SET b 2")
		s.Engine.SetCoordinators(2, s)
		if sagaStartsLater {
			s.Engine.BeginExport(9)
		}
		s.do(s.runTask(7, 1, "GETDEL a", "SET c 3"), "7 ran $1 1 +OK")
		if !sagaStartsLater {
			s.Engine.BeginExport(9)
		}
		chunks := s.availableChunks()
		s.abort(7)
		target := s.finishMove(chunks)
		target.Expect("GET a", "$1 1")
		target.Expect("GET b", "$1 2")
		target.Expect("GET c", "$-1")
	}
}
