package engine

import "github.com/troupedb/troupe/shard/command"

// Handler carries out one command on one shard. It parses the arguments, checks them, changes data,
// and appends exactly one reply, after the last error check.
type Handler func(c *Ctx)

// Command joins a row to its handler. The type packages list theirs as Commands.
type Command struct {
	Spec *command.Spec
	Run  Handler
}

// Handlers returns the handlers of commands by the IDs that table gave their
// rows. Rows of other layers have none.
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
