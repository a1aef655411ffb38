package saga

import "github.com/troupedb/troupe/shard/command"

// registry holds what this package knows about each command. It does not change after it has been built. Its slices are
// indexed by command.Info.ID.
type registry struct {
	programs      []Program
	plans         []*Plan
	singleKey     []*command.Info          // see Plan.SingleKey
	fastPaths     []func(*Env, *Call) bool // see Command.FastPath
	commands      []Command
	workspaceSafe []bool        // see isWorkspaceSafe
	mayLink       []bool        // see LinkedCalls
	batchCmd      *command.Info // nil if it is not in the table
	repeatCmd     *command.Info // nil if it is not in the table
}

// newRegistry binds the commands in the table to their programs.
func newRegistry(table *command.Table, commands []Command) registry {
	r := registry{
		programs:      make([]Program, table.Len()),
		plans:         make([]*Plan, table.Len()),
		singleKey:     make([]*command.Info, table.Len()),
		fastPaths:     make([]func(*Env, *Call) bool, table.Len()),
		commands:      make([]Command, table.Len()),
		workspaceSafe: make([]bool, table.Len()),
		mayLink:       make([]bool, table.Len()),
	}
	for _, info := range table.All() {
		r.workspaceSafe[info.ID], r.mayLink[info.ID] = isWorkspaceSafe(info), mayLink(info)
	}
	r.batchCmd, r.repeatCmd = table.Named(batchName), table.Named(repeatName)
	r.bind(table, commands)
	return r
}

// bind records the programs of commands whose specs are in the table.
func (r *registry) bind(table *command.Table, commands []Command) {
	bySpec := map[*command.Spec]Command{}
	for _, c := range commands {
		bySpec[c.Spec] = c
	}
	for _, info := range table.All() {
		c, ok := bySpec[info.Spec]
		if !ok {
			continue
		}
		r.commands[info.ID], r.fastPaths[info.ID] = c, c.FastPath
		r.programs[info.ID], r.plans[info.ID] = c.Run, c.Plan
		if c.Run == nil && c.Plan != nil {
			r.programs[info.ID] = c.Plan.run
		}
		if c.Plan != nil && c.Plan.SingleKey != "" {
			r.singleKey[info.ID] = table.Named(c.Plan.SingleKey)
		}
	}
}
