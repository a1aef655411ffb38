package engine

import "github.com/troupedb/troupe/shard/command"

// Handler executes one command on one shard. It parses and validates the arguments, changes the data, and appends
// exactly one reply. It must not start writing a success reply before its last error check.
type Handler func(c *Ctx)

// Command pairs a command's spec with its handler. Each data type package exports a list of them named Commands.
type Command struct {
	Spec *command.Spec
	Run  Handler
}

// Handlers returns the handlers of commands, indexed by their IDs in table. The entries for commands that other layers
// implement are nil.
func Handlers(table *command.Table, commands []Command) []Handler {
	bySpec := make(map[*command.Spec]Handler, len(commands))
	for _, c := range commands {
		bySpec[c.Spec] = c.Run
	}
	handlers := make([]Handler, table.Len())
	for id := range handlers {
		handlers[id] = bySpec[table.ByID(id).Spec]
	}
	return handlers
}
