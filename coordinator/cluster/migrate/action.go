package migrate

// Action is a step that the caller must perform for a Source or a Target. Actions must be performed in order, except
// that the caller may postpone an ExportChunk past later actions to pace the move. Drop and Open require no work.
type Action interface{ action() }

// Actions for both sides.
type (
	// Send sends a frame to the other side. The frame may be lost.
	Send struct{ Frame Frame }
)

// Actions for the source. Except for the proposals, they apply to the shard's engine.
type (
	// BeginExport starts exporting the shard.
	BeginExport struct{ Move uint64 }
	// ExportChunk exports the next chunk and passes it to Source.Chunk. At most one ExportChunk is outstanding.
	ExportChunk struct {
		Move uint64
		Max  int
	}
	// Seal stops the shard from serving commands.
	Seal struct{}
	// Unseal reverses Seal. The export continues.
	Unseal struct{}
	// AbortExport ends the export and unseals the shard, which then serves as it did before the move.
	AbortExport struct{}
	// Drop reports that the exported slots have left this shard. The mover ignores it, because shardtable.Table.Apply
	// closes the shard, or narrows the parent of a split, when the node applies the new topology.
	Drop struct{}
	// ProposeCommit proposes to the catalog that the target become the shard's primary.
	ProposeCommit struct{ Move uint64 }
	// ProposeAbort proposes to the catalog that the move be cancelled.
	ProposeAbort struct {
		Move   uint64
		Reason string
	}
)

// Actions for the target. They apply to the shard's engine.
type (
	// BeginImport starts importing the shard.
	BeginImport struct{ Move uint64 }
	// ImportChunk imports a chunk and passes the result to Target.Imported. At most one ImportChunk is outstanding.
	ImportChunk struct{ Chunk []byte }
	// Open reports that the imported shard may serve at the given epoch. The mover ignores it, because
	// shardtable.Table.Apply ends the import and opens the shard when the node applies the new topology.
	Open struct{ Epoch uint64 }
	// Discard aborts the import and frees its data.
	Discard struct{}
)

func (Send) action()          {}
func (BeginExport) action()   {}
func (ExportChunk) action()   {}
func (Seal) action()          {}
func (Unseal) action()        {}
func (AbortExport) action()   {}
func (Drop) action()          {}
func (ProposeCommit) action() {}
func (ProposeAbort) action()  {}
func (BeginImport) action()   {}
func (ImportChunk) action()   {}
func (Open) action()          {}
func (Discard) action()       {}
