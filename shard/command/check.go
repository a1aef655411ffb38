package command

import (
	"errors"
	"fmt"
)

// check validates a spec, so that no other layer has to handle an inconsistent one.
func (s *Spec) check(container *Spec) error {
	if err := s.checkName(); err != nil {
		return err
	}
	if s.Arity == 0 {
		return errors.New("arity is 0")
	}
	if container != nil && len(s.Subs) > 0 {
		return errors.New("a subcommand has subcommands")
	}
	if s.Flags&Write != 0 && s.Flags&ReadOnly != 0 {
		return errors.New("is both write and readonly")
	}
	if (s.Flags&Module != 0) != (s.Module != nil) {
		return errors.New("needs both a module and the flag module, or neither")
	}
	if err := s.checkRoute(); err != nil {
		return err
	}
	if err := s.checkKeys(); err != nil {
		return err
	}
	return s.checkArgs(s.Args)
}

func (s *Spec) checkName() error {
	if s.Name == "" {
		return errors.New("has no name")
	}
	if s.Flags&Internal != 0 {
		return nil // clients cannot send internal commands, so their names are unrestricted
	}
	if len(s.Name) > maxName {
		return fmt.Errorf("name is longer than %d bytes", maxName)
	}
	for _, c := range []byte(s.Name) {
		if c == '|' || c <= ' ' || c > '~' || ('A' <= c && c <= 'Z') {
			return fmt.Errorf("name contains invalid character %q", c)
		}
	}
	return nil
}

func (s *Spec) checkRoute() error {
	if s.Route == RouteSingle && s.fixedKey() == 0 {
		return errors.New("RouteSingle requires exactly one key at a fixed position")
	}
	if s.Merge != MergeNone && s.Route != RouteFanOut && s.Route != RouteBroadcast {
		return errors.New("a merge policy requires RouteFanOut or RouteBroadcast")
	}
	if s.NodeScoped && s.Route != RouteBroadcast && s.Route != RouteLocal {
		return errors.New("NodeScoped requires RouteBroadcast or RouteLocal")
	}
	return nil
}

func (s *Spec) checkKeys() error {
	minArgs := max(s.Arity, -s.Arity)
	for i := range s.Keys {
		spec := &s.Keys[i]
		if err := spec.check(); err != nil {
			return fmt.Errorf("key spec %d: %w", i, err)
		}
		if spec.Begin.Index >= minArgs && spec.Find.Last >= 0 {
			return fmt.Errorf("key spec %d: begins at index %d, which arity %d does not guarantee",
				i, spec.Begin.Index, s.Arity)
		}
	}
	if _, movable := s.legacy(); movable != (s.Flags&MovableKeys != 0) {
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

func (s *Spec) checkArgs(args []Arg) error {
	for i := range args {
		arg := &args[i]
		nested := arg.Type == ArgOneOf || arg.Type == ArgBlock
		switch {
		case arg.Name == "" || arg.Type == "":
			return fmt.Errorf("argument %d has no name or no type", i)
		case nested != (len(arg.Args) > 0):
			return fmt.Errorf("argument %q: nested arguments do not match its type", arg.Name)
		case arg.showsKeySpec() && (arg.KeySpec < 0 || arg.KeySpec >= len(s.Keys)):
			return fmt.Errorf("argument %q: no key spec %d", arg.Name, arg.KeySpec)
		}
		if err := s.checkArgs(arg.Args); err != nil {
			return err
		}
	}
	return nil
}

// showsKeySpec reports whether COMMAND DOCS includes the argument's key spec index.
func (a *Arg) showsKeySpec() bool { return a.Type == ArgKey || a.KeySpec != 0 }
