package saga

import (
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard/command"
)

// Effects is a set of things that a command may do, as far as they matter for its order within a pipeline.
type Effects uint8

const (
	// Updates means that the command may write in a way that Enqueues does not cover.
	Updates Effects = 1 << iota
	// Enqueues means that it may run a command with the flag command.Enqueues.
	Enqueues
	// Unbounded means that it may do anything, including the use of keys that are not among its arguments.
	Unbounded
)

// EffectsOfKeyCommand returns the effects of a command that uses only the keys among its arguments.
func EffectsOfKeyCommand(cmd *command.Info) Effects {
	switch {
	case cmd.Flags&command.Enqueues != 0:
		return Enqueues
	case cmd.CannotWrite():
		return 0
	}
	return Updates
}

// EffectsOf returns the effects of a command with the given arguments. It may compile a short script.
func (e *Env) EffectsOf(cmd *command.Info, args [][]byte) Effects {
	if req, isScript := e.scriptOf(cmd, args); isScript {
		if ParseScriptArgs(&req, cmd, args) != "" {
			return Unbounded
		}
		return e.effectsOfScript(e.Scripts.Footprint(&req))
	}
	if cmd.Route != command.RouteSingle && cmd.Route != command.RouteSaga || !cmd.HasKeys() ||
		e.isDynamic(cmd, args) && !e.registry.commands[cmd.ID].Pipelined {
		return Unbounded
	}
	return EffectsOfKeyCommand(cmd)
}

// effectsOfScript returns the effects of a script with the given footprint, which may be nil.
func (e *Env) effectsOfScript(footprint *script.Footprint) (effects Effects) {
	if footprint == nil {
		return Unbounded
	}
	for i := range footprint.Calls {
		site := &footprint.Calls[i]
		called := e.Table.Lookup(site.Command)
		if called == nil || !e.usesOnlyDeclaredKeys(called, site) {
			return Unbounded
		}
		effects |= EffectsOfKeyCommand(called)
	}
	return effects
}

// blankArgs stands in for arguments whose values are not known. It is never modified.
var blankArgs [script.MaxCallArgs][]byte

// usesOnlyDeclaredKeys reports whether a script's call of cmd is certain to use no keys but those of the script.
func (e *Env) usesOnlyDeclaredKeys(cmd *command.Info, site *script.CallSite) bool {
	if cmd.Route == command.RouteSingle {
		return cmd.KeyPos > 0 && site.DeclaredKeys>>cmd.KeyPos&1 != 0
	}
	// The positions of the keys must follow from the number of arguments.
	if cmd.Route != command.RouteSaga || cmd.Flags&command.MovableKeys != 0 || e.registry.commands[cmd.ID].Dynamic ||
		site.Variadic || !cmd.AcceptsArgCount(site.Args) {
		return false
	}
	var scratch [4]command.KeyPos
	keys, err := command.Keys(cmd, blankArgs[:site.Args], scratch[:0])
	for _, k := range keys {
		if site.DeclaredKeys>>k.Pos&1 == 0 {
			return false
		}
	}
	return err == nil && len(keys) > 0
}

// MayBlock reports whether a command blocks its client if it finds no data. None does in a transaction or script.
func (e *Env) MayBlock(cmd *command.Info, args [][]byte) bool {
	if cmd.Flags&command.Blocking == 0 {
		return false
	}
	mayBlock := e.registry.commands[cmd.ID].MayBlock
	return mayBlock == nil || mayBlock(args)
}
