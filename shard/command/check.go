package command

import (
	"errors"
	"fmt"
)

// check validates a spec, so that no other layer has to handle an inconsistent one.
func (r *Spec) check(container *Spec) error {
	if err := r.checkName(); err != nil {
		return err
	}
	if r.Arity == 0 {
		return errors.New("arity is 0")
	}
	if container != nil && len(r.Subs) > 0 {
		return errors.New("a subcommand has subcommands")
	}
	if r.Flags&Write != 0 && r.Flags&ReadOnly != 0 {
		return errors.New("is both write and readonly")
	}
	if err := r.checkRoute(); err != nil {
		return err
	}
	if err := r.checkKeys(); err != nil {
		return err
	}
	return r.checkArgs(r.Args)
}

func (r *Spec) checkName() error {
	if r.Name == "" {
		return errors.New("has no name")
	}
	if r.Flags&Internal != 0 {
		return nil // clients cannot send internal commands, so their names are unrestricted
	}
	if len(r.Name) > maxName {
		return fmt.Errorf("name is longer than %d bytes", maxName)
	}
	for _, c := range []byte(r.Name) {
		if c == '|' || c <= ' ' || c > '~' || ('A' <= c && c <= 'Z') {
			return fmt.Errorf("name contains invalid character %q", c)
		}
	}
	return nil
}

func (r *Spec) checkRoute() error {
	if r.Route == RouteSingle && r.fixedKey() == 0 {
		return errors.New("RouteSingle requires exactly one key at a fixed position")
	}
	if r.Merge != MergeNone && r.Route != RouteFanOut && r.Route != RouteBroadcast {
		return errors.New("a merge policy requires RouteFanOut or RouteBroadcast")
	}
	if r.NodeScoped && r.Route != RouteBroadcast && r.Route != RouteLocal {
		return errors.New("NodeScoped requires RouteBroadcast or RouteLocal")
	}
	return nil
}

func (r *Spec) checkKeys() error {
	minArgs := max(r.Arity, -r.Arity)
	for i := range r.Keys {
		spec := &r.Keys[i]
		if err := spec.check(); err != nil {
			return fmt.Errorf("key spec %d: %w", i, err)
		}
		if spec.Begin.Index >= minArgs && spec.Find.Last >= 0 {
			return fmt.Errorf("key spec %d: begins at index %d, which arity %d does not guarantee",
				i, spec.Begin.Index, r.Arity)
		}
	}
	if _, movable := r.legacy(); movable != (r.Flags&MovableKeys != 0) {
		return fmt.Errorf("flag movablekeys is %t, but the key specs imply %t", !movable, movable)
	}
	return nil
}

func (s *KeySpec) check() error {
	switch {
	case s.unknown():
		return nil
	case s.Begin.Index < 0 || (s.Begin.Index > 0) == (s.Begin.Keyword != ""):
		return errors.New("must begin either at an index or after a keyword")
	case s.Begin.Keyword != "" && s.Begin.StartFrom == 0:
		return errors.New("keyword search starts at argument 0")
	case s.Find.Step < 1:
		return errors.New("has no step")
	case s.Find.ByCount && (s.Find.KeyNum < 0 || s.Find.First <= s.Find.KeyNum):
		return errors.New("first key precedes the key count")
	case s.Find.Limit < 0 || (s.Find.Limit > 0 && s.Find.Last != -1):
		return errors.New("a limit requires the last key to be -1")
	}
	return nil
}

func (r *Spec) checkArgs(args []Arg) error {
	for i := range args {
		arg := &args[i]
		nested := arg.Type == ArgOneOf || arg.Type == ArgBlock
		switch {
		case arg.Name == "" || arg.Type == "":
			return fmt.Errorf("argument %d has no name or no type", i)
		case nested != (len(arg.Args) > 0):
			return fmt.Errorf("argument %q: nested arguments do not match its type", arg.Name)
		case arg.showsKeySpec() && (arg.KeySpec < 0 || arg.KeySpec >= len(r.Keys)):
			return fmt.Errorf("argument %q: no key spec %d", arg.Name, arg.KeySpec)
		}
		if err := r.checkArgs(arg.Args); err != nil {
			return err
		}
	}
	return nil
}

// showsKeySpec reports whether COMMAND DOCS includes the argument's key spec index.
func (a *Arg) showsKeySpec() bool { return a.Type == ArgKey || a.KeySpec != 0 }
