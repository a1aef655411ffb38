package command

import (
	"fmt"
	"strings"

	"github.com/troupedb/troupe/shard/reply"
)

// Info is a Spec together with the data that a Table derives from it.
type Info struct {
	*Spec
	ID       int    // index in the Table; meaningful only within this process
	Number   uint16 // see Spec.Number
	Parent   *Info  // the container command, for a subcommand
	FullName string // "get", "config|get"
	// KeyPos is the fixed position of the command's only key. If it is 0, call Keys to find the keys.
	KeyPos int

	cats     Category
	legacy   legacyKeys
	find     keyFinder // nil if the key specs are sufficient
	children []*Info   // in the order of Subs
	subs     nameIndex
}

// DisplayName returns the name that COMMAND and errors show.
func (i *Info) DisplayName() string {
	if i.Module != nil && i.Module.UpperCase {
		return strings.ToUpper(i.FullName)
	}
	return i.FullName
}

// IsLong reports whether a call of the command should run in slices from the start; see Spec.Long.
func (i *Info) IsLong(args [][]byte) bool { return i.Long != nil && i.Long(args) }

// Subs returns the subcommands of a container command, in declaration order.
func (i *Info) Subs() []*Info { return i.children }

// Categories returns the cached result of Spec.Categories.
func (i *Info) Categories() Category { return i.cats }

// Table holds the commands that a node supports. It is immutable.
type Table struct {
	all      []*Info // indexed by ID
	byNumber []*Info // indexed by Number; nil for unused numbers
	top      []*Info // commands that clients can call, excluding subcommands
	names    nameIndex
	internal map[string]*Info
	byName   map[string]*Info // all commands, by their exact full names
}

// NewTable builds a table from lists of specs. IDs are assigned in list order, with subcommands following their
// container command. It returns an error that names the command if a name is declared twice or a spec is inconsistent.
func NewTable(lists ...[]*Spec) (*Table, error) {
	count := 0
	for _, list := range lists {
		count += len(list)
	}
	t := &Table{names: newNameIndex(count), internal: map[string]*Info{}, byName: map[string]*Info{}}
	for _, list := range lists {
		for _, spec := range list {
			if err := t.add(spec); err != nil {
				return nil, err
			}
		}
	}
	return t, t.indexByNumber()
}

// MaxNumber is the highest valid command number.
const MaxNumber = 1<<11 - 1

// indexByNumber builds t.byNumber and assigns numbers to the commands that have none.
func (t *Table) indexByNumber() error {
	t.byNumber = make([]*Info, 1)
	for _, info := range t.all {
		for int(info.Number) >= len(t.byNumber) {
			t.byNumber = append(t.byNumber, nil)
		}
		if other := t.byNumber[info.Number]; other != nil {
			return fmt.Errorf("command %q: has the same number as %q", info.FullName, other.FullName)
		}
		if info.Number != 0 {
			t.byNumber[info.Number] = info
		}
	}
	for _, info := range t.all {
		if info.Number == 0 {
			info.Number = uint16(len(t.byNumber))
			t.byNumber = append(t.byNumber, info)
		}
	}
	if len(t.byNumber) > MaxNumber+1 {
		return fmt.Errorf("command number %d exceeds the maximum of %d", len(t.byNumber)-1, MaxNumber)
	}
	return nil
}

// ByNumber returns the command with the given number, or nil.
func (t *Table) ByNumber(n uint64) *Info {
	if n >= uint64(len(t.byNumber)) {
		return nil
	}
	return t.byNumber[n]
}

// NumberSet returns the numbers of all commands as a bit set, for topology.Member.
func (t *Table) NumberSet() string {
	set := make([]byte, (len(t.byNumber)+7)/8)
	for n, info := range t.byNumber {
		if info != nil {
			set[n/8] |= 1 << (n % 8)
		}
	}
	return string(set)
}

func (t *Table) add(spec *Spec) error {
	info, err := t.register(spec, nil)
	if err != nil {
		return err
	}
	if spec.Flags&Internal != 0 {
		return t.addInternal(info)
	}
	if t.names.add(info) != nil {
		return fmt.Errorf("command %q: declared twice", spec.Name)
	}
	t.top = append(t.top, info)
	info.subs = newNameIndex(len(spec.Subs))
	for _, sub := range spec.Subs {
		child, err := t.register(sub, info)
		if err != nil {
			return err
		}
		if info.subs.add(child) != nil {
			return fmt.Errorf("command %q: declared twice", child.FullName)
		}
		info.children = append(info.children, child)
	}
	return nil
}

func (t *Table) addInternal(info *Info) error {
	if len(info.Spec.Subs) > 0 {
		return fmt.Errorf("command %q: an internal command cannot have subcommands", info.Name)
	}
	if t.internal[info.Name] != nil {
		return fmt.Errorf("command %q: declared twice", info.Name)
	}
	t.internal[info.Name] = info
	return nil
}

// register validates spec and assigns it the next ID.
func (t *Table) register(spec *Spec, parent *Info) (*Info, error) {
	info := &Info{Spec: spec, ID: len(t.all), Number: spec.Number, Parent: parent}
	var container *Spec
	if parent != nil {
		container = parent.Spec
	}
	info.FullName = spec.FullName(container)
	if err := spec.check(container); err != nil {
		return nil, fmt.Errorf("command %q: %w", info.FullName, err)
	}
	t.byName[info.FullName] = info
	info.cats = spec.Categories()
	info.legacy, _ = spec.legacy()
	info.KeyPos = spec.fixedKey()
	info.find = keyFinders[info.FullName]
	if info.find == nil && spec.needsFinder() {
		return nil, fmt.Errorf("command %q: key specs are insufficient and there is no key finder", info.FullName)
	}
	t.all = append(t.all, info)
	return info, nil
}

// Lookup returns the command with the given case-insensitive name, or nil. It finds container commands such as CONFIG,
// but not subcommands or internal commands.
func (t *Table) Lookup(name []byte) *Info { return t.names.find(name) }

// Sub returns the subcommand of i with the given case-insensitive name, or nil.
func (i *Info) Sub(name []byte) *Info { return i.subs.find(name) }

// Internal returns the internal command with the given name, or nil.
func (t *Table) Internal(name string) *Info { return t.internal[name] }

// Named returns the command, subcommand or internal command with exactly the given full name, or nil.
func (t *Table) Named(name string) *Info { return t.byName[name] }

// Find is like Named for a name that comes from the code and not from a client. It panics if there is no such command.
func (t *Table) Find(name string) *Info {
	info := t.byName[name]
	if info == nil {
		panic("command: " + name + " is not in the table")
	}
	return info
}

// ByID returns the command with the given ID, where 0 <= id < Len().
func (t *Table) ByID(id int) *Info { return t.all[id] }

// Len returns the number of commands, including subcommands and internal commands.
func (t *Table) Len() int { return len(t.all) }

// All returns all commands, ordered by ID. The caller must not modify the slice.
func (t *Table) All() []*Info { return t.all }

// Top returns the commands that clients can call, excluding subcommands, ordered by ID. The caller must not modify the
// slice.
func (t *Table) Top() []*Info { return t.top }

// Resolve looks up the command or subcommand that args invokes and checks its arity. args must not be empty. The error,
// if any, is the reply for the client. The Info is nil if the command is unknown.
func (t *Table) Resolve(args [][]byte) (*Info, reply.Error) {
	info := t.Lookup(args[0])
	if info == nil {
		return nil, unknownCommand(args)
	}
	if len(info.children) > 0 && len(args) > 1 {
		sub := info.Sub(args[1])
		if sub == nil {
			return nil, reply.UnknownSubcommand(string(args[0]), args[1])
		}
		info = sub
	}
	if !info.AcceptsArgCount(len(args)) {
		return info, reply.WrongArity(info.DisplayName())
	}
	return info, ""
}

// ByFullName returns the command with the given case-insensitive full name, such as "get" or "config|get", or nil. It
// accepts the same names as COMMAND INFO.
func (t *Table) ByFullName(full []byte) *Info {
	for i, c := range full {
		if c != '|' {
			continue
		}
		info := t.Lookup(full[:i])
		if info == nil {
			return nil
		}
		return info.Sub(full[i+1:])
	}
	return t.Lookup(full)
}
