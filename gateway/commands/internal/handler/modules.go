package handler

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// ModuleVersion is the version that Redis 8.8 reports for command.ModuleName.
const ModuleVersion = 1

// WriteModules writes the list of modules for MODULE LIST and HELLO.
func WriteModules(w *reply.Writer) {
	w.Array(1)
	w.Map(4)
	w.BulkString("name")
	w.BulkString(command.ModuleName)
	w.BulkString("ver")
	w.Int(ModuleVersion)
	w.BulkString("path")
	w.BulkString("")
	w.BulkString("args")
	w.Array(0)
}
